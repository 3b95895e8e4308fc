/** The limits of the gateway. docs/gateway.md names those that a caller is likely to meet. */

const kib = 1024;
const mib = 1024 * kib;

export const limits = {
  /** Twice the largest chart. */
  bodyBytes: mib,
  /** Room for the 64 levels of an entry's `data`. */
  bodyDepth: 72,
  headerBytes: 16 * kib,
  bulkEntries: 1000,
  pageItems: 1000,
  /** A page ends early once it has about so many. */
  pageBytes: mib,
  connections: 4096,
  /** From the first byte of a request to its last. */
  requestMs: 10_000,
  /** Without a byte in either direction. Longer than the 60 s after which load balancers close theirs. */
  idleMs: 75_000,
  /** Keepalive probes then find a vanished caller that waits for a long report. They take ten seconds. */
  probeAfterMs: 60_000,
  /** Between two looks at what the readers of answers have acknowledged. */
  linkLookMs: 5000,
  /** That is 55 s. A heartbeat and the first look come before, so all fits `idleMs`. */
  silentLooksMax: 11,
  /** A caller that falls `readLagMs` behind this pace loses its room to a request that needs it. */
  readBytesPerSecond: 256 * kib,
  readLagMs: 2000,
  /** The weights of all requests in progress. One token may use half. */
  workBytes: 32 * mib,
  /** A request weighs one of these, plus its body. */
  callBytes: 8 * kib,
  listBytes: 256 * kib,
  /** Each entry of a posted list adds this, for its call and its result. */
  entryBytes: kib,
  /** A larger answer weighs its size, up to this. */
  answerBytes: 8 * mib,
  /** Reports in progress. Each holds up to 64 MiB of rows outside the heap. */
  reports: 3,
  /** Streams of events. One token may have half. */
  streams: 128,
  /** Tokens that the cluster has not judged yet. A replica has room for 32 such connections. */
  strangers: 16,
  /** Tokens whose sessions have closed, and that need not queue behind unknown ones when they return. */
  formerTokens: 4096,
  /** Requests that wait for a token's check, and as many that wait for a report's place. */
  waiting: 1024,
  /** A token's session closes after one to two such periods without a request. */
  sessionIdleMs: 300_000,
  /** The sessions share room for all books of a ledger, and for so many more open books for each session. */
  books: 64,
} as const;
