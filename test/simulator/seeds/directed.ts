/**
 * Kinds of seeds for goals that ordinary seeds rarely reach. Each fixes the few draws that its goals need, and leaves the
 * others to the seed. They change only how often a situation occurs: all checkers run as in any other seed.
 *
 * Most seeds of a kind should find its goals, so that a change which moves the draws makes none of them stale.
 */
import { Operation } from "../../reference/operations.ts";
import type { LoadOptions } from "../interfaces.ts";
import type { FaultOptions, SwarmOverrides } from "../swarm.ts";
import { type GivenMix, SizePattern, TransferKind } from "../workload/mix.ts";

const second = 1_000_000;

function only(faults: Partial<FaultOptions>, load: Partial<LoadOptions>): SwarmOverrides {
  return {
    faults: { downMax: 1, ...faults },
    load,
    standbys: 0,
    without: ["books", "copies", "night", "themes"],
  };
}

// ── The ledger ─────────────────────────────────────────────────────────────────────────────────

/** Full requests of plain events, without faults. */
function events(mix: GivenMix, load: Partial<LoadOptions> = {}): SwarmOverrides {
  const given = { sizePattern: SizePattern.full, ...mix };
  return only({}, { programs: 0, eventsMax: 40, thinkUs: second / 10, mix: given, ...load });
}

/** The last release writes most of the log at this level. No checkpoint covers it, so this release replays all of it. */
function atLevel(level: number, kind: SwarmOverrides): SwarmOverrides {
  const oldLog = { level, endShare: 0.8, gapOps: 0 };
  return { ops: 100, ...kind, replicas: 1, longJournal: true, rollout: { oldLog } };
}

const writes = [
  [Operation.createAccounts, 1],
  [Operation.createTransfers, 4],
] as const;

const transferKinds = [
  [TransferKind.plain, 3],
  [TransferKind.pending, 3],
  [TransferKind.post, 3],
  [TransferKind.balancing, 1],
] as const;

/** Sums near 2^127 and 2^128. New accounts keep coming, because a few such amounts fill one. */
export const vastAmounts = events({ operations: writes, transferKinds, vastShare: 0.6 });

/** Events with several mistakes, and repeats that differ in several fields. */
export const mistakes = events({
  operations: writes,
  transferKinds,
  badShare: 0.2,
  repeatShare: 0.15,
});

/** Posts of holds that have ended, on accounts that other holds have closed. */
export const closedAccounts = events(
  {
    operations: writes,
    transferKinds: [...transferKinds, [TransferKind.closing, 1]],
    badShare: 0.15,
    timeoutShare: 0.9,
    timeoutMax: 3,
  },
  { thinkUs: second, burst: 0 },
);

/** Accounts with several mistakes. */
export const wrongAccounts = events(
  { operations: [[Operation.createAccounts, 1]], badShare: 0.3 },
  { accounts: 200 },
);

/**
 * Requests within one step of a clock get consecutive timestamps, so an import can guess that of its batch. From level 4
 * on, an op begins at least a microsecond after the last one.
 */
export const importsAtOneTime = atLevel(
  3,
  events(
    { operations: writes, importShare: 0.3, sizePattern: SizePattern.uniform },
    {
      clients: 1,
      eventsMax: 2,
      thinkUs: second / 100,
      clocks: { stepUs: second, borderNs: 0, pulseBorder: false },
    },
  ),
);

/** Holds expire at the very time of an event or a pulse. */
export const exactExpiries = events(
  {
    operations: writes,
    transferKinds,
    timeoutShare: 0.9,
    timeoutMax: 3,
    sizePattern: SizePattern.uniform,
  },
  {
    eventsMax: 10,
    thinkUs: 2 * second,
    burst: 0.3,
    clocks: { stepUs: second, borderNs: 0, pulseBorder: false, aimed: true },
  },
);

export const exactExpiriesAtLevel1 = atLevel(1, exactExpiries);

/** The expiries of one pulse cross a multiple of 2^32 ns. */
export const pulsesOnBorder = events(
  { transferKinds, timeoutShare: 0.9, timeoutMax: 4 },
  {
    themed: true,
    narrow: false,
    eventsMax: 10,
    thinkUs: 2 * second,
    burst: 0,
    pulseEntriesMax: undefined,
    clocks: { stepUs: 1, borderNs: 0, aimed: false, pulseBorder: true },
  },
);

/** Rows that are packed, among which single ones use a word that no other does. */
export const narrowRows = events({}, { themed: true, narrow: true });

/** Chains that fail after some of their events. */
export const brokenChains = events({
  chainShare: 0.8,
  badShare: 0.1,
  transferKinds: [[TransferKind.plain, 1]],
});

/** Level 1 keeps its holds in a queue, and the raise finds some that are open. */
export const holdsAtRaise: SwarmOverrides = {
  ...events(
    { transferKinds, timeoutShare: 0.9, timeoutMax: 10 },
    { eventsMax: 10, thinkUs: 2 * second, burst: 0 },
  ),
  rollout: { oldLog: { level: 1, endShare: 0.3, gapOps: 0 } },
};

const queryOperations = [
  [Operation.createTransfers, 2],
  [Operation.getAccountTransfers, 3],
  [Operation.queryTransfers, 3],
  [Operation.queryAccounts, 1],
  [Operation.getChangeEvents, 1],
] as const;

/** Mostly queries, over indexes of many small blocks. */
export const queries: SwarmOverrides = {
  ...events(
    {
      operations: queryOperations,
      wideShare: 0.3,
      subBatchShare: 0.7,
      subBatchesMax: 6,
      badShare: 0.02,
    },
    { eventsMax: 10, accounts: 4 },
  ),
  runs: { cutRows: 16, blockEntriesShort: 5, blockEntriesLong: 5 },
  ops: 300,
};

/** Only a request with a single query may have a limit beyond what a reply holds. */
export const wideLimits = events(
  {
    operations: [
      [Operation.createTransfers, 1],
      [Operation.getChangeEvents, 3],
    ],
    wideShare: 0.5,
    subBatchShare: 0,
  },
  { eventsMax: 10 },
);

/** The queue of writes has more slots than the indexes have blocks, so it still holds a block whose address is used again. */
export const reusedAddresses: SwarmOverrides = {
  ...events({}, { eventsMax: 4 }),
  runs: { cutRows: 8, blockEntriesShort: 1000, blockEntriesLong: 1000 },
  writeBlocks: 96,
  ops: 300,
};

// ── Books ──────────────────────────────────────────────────────────────────────────────────────

/** Many requests to books, at the latest level from the start. */
export const entries: SwarmOverrides = {
  faults: {},
  books: true,
  without: ["copies", "night", "themes"],
  load: { programs: 0, bookShare: 0.95, thinkUs: second / 2 },
  ops: 250,
};

export const entriesAtLevel4 = atLevel(4, entries);
export const entriesAtLevel5 = atLevel(5, entries);

export const entriesWithRestarts: SwarmOverrides = {
  ...entries,
  faults: { crashUs: 2 * second, downMeanUs: second / 10, downMax: 1 },
};

/** Clients repeat their windows before the replica can have answered. */
export const repeatedWindows: SwarmOverrides = {
  ...entries,
  load: { ...entries.load, retryUs: 2000, flurryShare: 0.8 },
};

// ── Our client ─────────────────────────────────────────────────────────────────────────────────

const programs = { clientsMax: 3, clients: 3, programs: 3, eventsMax: 4, thinkUs: second / 10 };

/** All clients are programs, so most requests are part of a window. */
export const busyPrograms: SwarmOverrides = { ...only({}, programs), ops: 300 };

/** Calls time out while they wait for a connection or a session. */
export const waitingCalls = only({ pauseUs: second / 2, pauseMeanUs: second / 2 }, programs);

/** Connections break while replies are on their way. */
export const brokenConnections = {
  ...only({ resetUs: second / 50 }, { ...programs, eventsMax: 12 }),
  replicas: 1,
};

/** More programs than sessions. */
export const evictedPrograms = only({}, { ...programs, clientsMax: 2, clients: 4, programs: 4 });

// ── Faults ─────────────────────────────────────────────────────────────────────────────────────

/** These clients are mostly idle, so a fault can prompt them, and the seed lasts for many strikes. */
const idleClients = {
  clientsMax: 3,
  clients: 3,
  programs: 0,
  eventsMax: 4,
  thinkUs: 2 * second,
  burst: 0,
};

export const staleReads = only({ staleReadUs: second }, idleClients);

/** Only packets echo. */
export const echoes: SwarmOverrides = {
  ...only({ lostHeadUs: 2 * second, rebuildGapUs: 8 * second, echoShare: 1 }, idleClients),
  streams: false,
};

const busyClients = { ...idleClients, thinkUs: second / 2 };

export const failedSyncs = only({ failedSyncUs: 2 * second }, busyClients);

export const misdirectedBlocks = only(
  { misdirectedReadUs: second / 2, misdirectedWriteUs: second, crashUs: 3 * second },
  { ...busyClients, eventsMax: 20 },
);

export const cleanStops = only({ stopUs: second }, { ...idleClients, thinkUs: 4 * second });

export const damagedStops = only({ stopUs: 2 * second, stopRotShare: 1 }, idleClients);

// ── Old logs ───────────────────────────────────────────────────────────────────────────────────

/** A standby holds the level down, so the last release leads until the faults would end, and this one follows it. */
export const oldPrimary: SwarmOverrides = {
  ...only({}, { ...busyClients, retryUs: second / 500 }),
  standbys: 1,
  rollout: { oldLog: { level: 1, endShare: 0, gapOps: 1000 } },
};

/** One member is upgraded while the others hold the cluster back. */
export const upgradeOfOne: SwarmOverrides = {
  ...only({}, busyClients),
  rollout: { oldLog: { level: 5, endShare: 0.1, gapOps: 20 } },
};

/** The old log lasts until the core is healed, so the other members are often absent from its raise. */
export const raiseByCore: SwarmOverrides = {
  ...only({}, busyClients),
  rollout: { oldLog: { level: 7, endShare: 1, gapOps: 0 } },
};

// ── Backups ────────────────────────────────────────────────────────────────────────────────────

/** One backup follows throughout, so only its scrubs read old files. */
export const rottingBackup: SwarmOverrides = {
  backupPlan: { faults: { rot: 3 }, keepMs: null, settings: { follow: true, baseEveryMs: 60_000 } },
};

/** Bases are closer together than half of `keep`, so a wrong cutoff removes another one. */
export const prunedBackup: SwarmOverrides = {
  backupPlan: { faults: {}, keepMs: 8000, settings: { follow: true, baseEveryMs: 2000 } },
};
