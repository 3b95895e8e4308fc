/**
 * Adds a replica's executor and session table to lockstep.ts. Windows, expiry steps and evictions are stated in a prepare,
 * so the state machine alone never sees them. The transcript then has whole replies, and its roots cover the sessions.
 *
 * Never change the constants: the digests from level 7 on depend on them. Offsets are written as numbers here, so that a
 * changed layout changes a result and not the log.
 */
import { type Message, MessagePool } from "../../src/bus/message-pool.ts";
import { ClientSessions } from "../../src/consensus/clients/client-sessions.ts";
import { Executor } from "../../src/consensus/executor.ts";
import { assert } from "../../src/core/assert.ts";
import { messageSizeMax, replySlotSize } from "../../src/core/limits.ts";
import { isRead } from "../../src/protocol/operations.ts";
import { sealHeader } from "../../src/wire/build.ts";
import { prepareRuleHolds } from "../../src/wire/prepare-rule.ts";
import { amounts, wide } from "../reference/books/wire.ts";
import { bodySizeMax, timestampDelta } from "../reference/operations.ts";
import { plainBuffer } from "../support/plain-buffer.ts";
import { cluster, digestOf, type LockstepOptions, Run } from "./lockstep.ts";
import type { TimedRequest } from "./lockstep-requests.ts";
import { type ReleaseName, releasedModule } from "./modules.ts";

const clientsMax = 4;
const groupOperation = 8;

/** A request as a prepare has it. A pulse has no client. */
export interface Logged {
  readonly operation: number;
  readonly body: Uint8Array;
  readonly client?: bigint;
  readonly request?: number;
  readonly keepFrom?: number;
  readonly previous?: number;
}

export interface Reply {
  readonly client: bigint;
  readonly op: number;
  readonly request: number;
  readonly stops: boolean;
  readonly body: Uint8Array;
}

export const bytesOf = (words: readonly number[]) => new Uint8Array(Uint32Array.from(words).buffer);

/** The executor only copies a request's checksum and release, and ignores its session. */
function tableEntry(logged: Logged): number[] {
  const { operation, body, client = 0n, request = 0, keepFrom = 0, previous = 0 } = logged;
  const [checksum, session, release] = [client * BigInt(2 + request), 1, client === 0n ? 0 : 1];
  const facts = [request, release, body.length, operation, keepFrom, previous];
  return [...amounts(checksum, client), ...wide(session), ...facts];
}

/**
 * The prepare of one request or of a group. The run fills in its op and level.
 * @param baseNs - When its first request begins.
 * @param expiry - The byte of its expiry step: 0 for none, or else 1, and one more for each 63 rows.
 */
export function prepareOf(
  requests: readonly Logged[],
  baseNs: bigint,
  expiry: number,
): TimedRequest {
  const isGroup = requests.length > 1;
  const operation = isGroup ? groupOperation : requests[0]!.operation;
  const table = requests.flatMap(tableEntry);
  const parts = [...requests.map(({ body }) => body), bytesOf(isGroup ? table : [])];
  let nowNs = baseNs - 1n;
  for (const each of requests) nowNs += BigInt(1 + timestampDelta(each.operation, each.body));
  const header = new Uint32Array(64);
  header[24] = parts.reduce((size, { length }) => size + length, 256);
  header.set(wide(nowNs), 60);
  header[63] = operation | (requests.length << 8) | (expiry << 24);
  if (!isGroup) {
    const [request, release, , , ...window] = table.slice(10);
    const [checksum, client] = [table.slice(0, 4), table.slice(4, 8)];
    header[27] = release!;
    header.set([...checksum, ...window], 40);
    header.set(client, 52);
    header[62] = request!;
  }
  const body = Buffer.concat([new Uint8Array(header.buffer), ...parts]);
  return { operation, body, nowNs, isPrepare: true };
}

/** Splits what a run answers to a prepare. */
export function repliesIn(answer: Uint8Array): Reply[] {
  const replies: Reply[] = [];
  for (let rest = Buffer.from(answer); rest.length > 0;) {
    const size = rest.readUInt32LE(96);
    replies.push({
      client: rest.readBigUInt64LE(192) + (rest.readBigUInt64LE(200) << 64n),
      op: rest.readUInt32LE(208),
      request: rest.readUInt32LE(232),
      stops: rest[237] === 1,
      body: new Uint8Array(rest.subarray(256, size)),
    });
    rest = rest.subarray(size);
  }
  return replies;
}

/** What executes a prepare around the state machine, and the rule by which a follower accepts one. */
const today = { ClientSessions, Executor, MessagePool, prepareRuleHolds };
export type ExecutorCode = typeof today;

export function releasedExecutor(release: ReleaseName): ExecutorCode {
  const module = (path: string): ExecutorCode => releasedModule(release, path);
  return {
    ClientSessions: module("consensus/clients/client-sessions.js").ClientSessions,
    Executor: module("consensus/executor.js").Executor,
    MessagePool: module("bus/message-pool.js").MessagePool,
    prepareRuleHolds: module("wire/prepare-rule.js").prepareRuleHolds,
  };
}

/** No pulse precedes a prepare, unless the log has one. */
export class PreparesRun extends Run {
  /** The sizes of the windows that checkpoints have stored, and that restarts have read. Bytes. */
  readonly windows = { stored: new Set<number>(), restored: new Set<number>() };
  private readonly prepare: Message;
  private readonly replies: Uint8Array[] = [];
  private sessions!: ClientSessions;
  private executor!: Executor;

  constructor(
    options: LockstepOptions,
    private readonly executing = today,
  ) {
    super(options);
    this.prepare = this.newPool().get(messageSizeMax)!;
  }

  protected override request(request: TimedRequest): Uint8Array {
    if (!request.isPrepare) {
      this.machine.beginOp();
      return super.request(request);
    }
    const { prepare } = this;
    const { prepareRuleHolds } = this.executing;
    assert(request.nowNs > this.lastNs, "timestamps rise");
    this.lastNs = request.nowNs;
    prepare.bytes.set(request.body);
    prepare.words[56] = this.op + 1;
    prepare.bytes[254] = this.engine.settings.level.number;
    assert(prepareRuleHolds(prepare.bytes, prepare.words, 0), "a follower accepts the prepare");
    this.wait((onDone) => this.executor.execute(prepare, true, onDone));
    if (isRead(request.operation) && this.replies.length === 0) this.answerLoggedRead();
    const answer = Buffer.concat(this.replies.splice(0));
    this.endOp(
      `prepare of ${request.operation}, replies of ${answer.length} bytes ${digestOf(answer)}`,
    );
    return answer;
  }

  /**
   * A pinned log has reads as ops, and its digest covers their replies. Today's executor only records such a read in its
   * session. So this joins the recorded header with the ledger's answer, as the executor of 0.6.0 does.
   */
  private answerLoggedRead(): void {
    const { machine, prepare, sessions } = this;
    const { words, bytes } = this.newPool().get(messageSizeMax)!;
    const at = sessions.headerAt(sessions.find(prepare.words, 52));
    words.set(sessions.headerWordsOf.subarray(at, at + 64));
    const [low, high] = prepare.words.subarray(60, 62);
    const body = [prepare.words, prepare.bytes, 256, prepare.words[24]! - 256] as const;
    this.wait((onDone) =>
      machine.prefetch(prepare.bytes[252]!, low!, high!, ...body, words, bytes, 256, onDone),
    );
    words[24] = 256 + machine.commit();
    sealHeader(bytes, words, 0);
    this.replies.push(bytes.slice(0, words[24]));
  }

  protected override trailers(): Uint32Array[] {
    const words = new Uint32Array(this.sessions.snapshotWords);
    this.sessions.snapshot(words);
    this.noteWindows(this.windows.stored);
    return [...super.trailers(), words];
  }

  protected override start(): void {
    super.start();
    const { ClientSessions, Executor } = this.executing;
    this.sessions = new ClientSessions(clientsMax, plainBuffer(clientsMax * replySlotSize));
    if (this.op > 0) {
      const { words, length } = this.engine.trailer(1);
      assert(this.sessions.restore(words, length / 4), "the session table is read");
      this.noteWindows(this.windows.restored);
    }
    this.executor = new Executor({
      stateMachine: this.machine,
      sessions: this.sessions,
      replyPool: this.newPool(),
      cluster,
      batchSizeLimit: bodySizeMax,
      ...{ answers: () => true }, // The executor of 0.6.0 asks for this.
      onReply: ({ bytes, words }) => this.replies.push(bytes.slice(0, words[24])),
      onStarved: () => assert(false, "the run keeps no message"),
      onExecuted: () => {},
    });
  }

  private noteWindows(sizes: Set<number>): void {
    for (let slot = 0; slot < clientsMax; slot += 1)
      sizes.add(this.sessions.windows.of(slot).byteLength);
  }

  private newPool(): MessagePool {
    return new this.executing.MessagePool(plainBuffer, { small: 1, large: 2 });
  }
}
