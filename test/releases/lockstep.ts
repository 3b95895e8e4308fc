/**
 * Drives the storage engine and the state machine of a release as a replica does, and writes down everything that
 * replicas must agree on: each reply, each pulse, and the root of each checkpoint. A root covers every block of its
 * checkpoint and the block's address.
 *
 * Never change the constants or the order of ops: the pinned digests of released levels depend on them.
 */
import { createHash } from "node:crypto";
import { assert } from "../../src/core/assert.ts";
import type { FormatSettings } from "../../src/core/format-level.ts";
import { messageSizeMax } from "../../src/core/limits.ts";
import type { QueryRun } from "../../src/ledger/query-run.ts";
import {
  StateMachine,
  type StateMachineOptions,
  unanswered,
} from "../../src/ledger/state-machine.ts";
import { StorageEngine } from "../../src/storage/engine.ts";
import { rootWords } from "../../src/storage/format.ts";
import { BundleOperation } from "../reference/books/bundles.ts";
import { BookOperation } from "../reference/books/wire.ts";
import { bodySizeMax, Operation, timestampDelta } from "../reference/operations.ts";
import { MemoryFile } from "../storage/memory-file.ts";
import { answerAlone } from "../support/answer-alone.ts";
import { garblingMemory } from "../support/garbling-memory.ts";
import { Level4Operation } from "./lockstep-books.ts";
import type { TimedRequest } from "./lockstep-requests.ts";
import { type ReleaseName, releasedModule } from "./modules.ts";

export interface LedgerCode {
  readonly StorageEngine: typeof StorageEngine;
  readonly StateMachine: typeof StateMachine;
  /** For a release whose queries leave the line of requests. Default: today's. */
  readonly QueryRun?: typeof QueryRun;
}

const today: LedgerCode = { StorageEngine, StateMachine };

export function releasedLedger(release: ReleaseName): LedgerCode {
  return {
    ...releasedModule<Pick<LedgerCode, "StorageEngine">>(release, "storage/engine.js"),
    ...releasedModule<Pick<LedgerCode, "StateMachine">>(release, "ledger/state-machine.js"),
    ...releasedModule<Pick<LedgerCode, "QueryRun">>(release, "ledger/query-run.js"),
  };
}

export interface LockstepOptions {
  /** Default: today's. */
  readonly code?: LedgerCode;
  /** The process restarts at every so many checkpoints. It must not show in the transcript. Default: never. */
  readonly restartCheckpoints?: number;
  /** `upgrade` ops, by the number of the request that they precede. */
  readonly upgrades?: ReadonlyMap<number, FormatSettings>;
  /** Sees each engine before it opens the file. */
  readonly onEngine?: (engine: StorageEngine) => void;
  /** Hears of each merge of an index that is complete. */
  readonly onMerge?: (indexId: number) => void;
  /** Options in which replicas may differ, such as kernels. They must not show in the transcript. */
  readonly machine?: Partial<StateMachineOptions>;
  readonly engine?: Partial<ConstructorParameters<typeof StorageEngine>[0]>;
  /** Rows between two cuts of the indexes. It does show. */
  readonly cutRows?: number;
  /** Clears the bytes of a reply from books in which replicas may differ. */
  readonly maskRead?: (reply: Uint8Array) => void;
}

const checkpointInterval = 8;
const runs = { barOps: 4, cutRows: 120, blockEntriesShort: 600, blockEntriesLong: 400 };
export const cluster = Uint32Array.of(0x10c5, 0x57e9, 0, 1);

const reply = new Uint32Array(messageSizeMax / 4);
const replyBytes = new Uint8Array(reply.buffer);

/**
 * @param requests - A generator gets the reply to each of its requests.
 * @returns One line per op and per checkpoint.
 */
export function transcript(
  requests: Iterable<TimedRequest, unknown, Uint8Array>,
  options: LockstepOptions = {},
): string[] {
  return new Run(options).play(requests);
}

export function digestOf(data: string | Uint8Array): string {
  return createHash("sha256").update(data).digest("hex").slice(0, 32);
}

export class Run {
  private readonly lines: string[] = [];
  private readonly file = new MemoryFile(1);
  private readonly root = new Uint32Array(rootWords);
  protected engine!: StorageEngine;
  protected machine!: StateMachine;
  protected op = 0;
  protected lastNs = 0n;
  /** The op of the checkpoint that is being written, or 0. */
  private frozenOp = 0;

  constructor(private readonly options: LockstepOptions) {}

  play(requests: Iterable<TimedRequest, unknown, Uint8Array>): string[] {
    this.start();
    const source = requests[Symbol.iterator]();
    for (let index = 0, next = source.next(); !next.done; index += 1) {
      const settings = next.value.upgrade ?? this.options.upgrades?.get(index);
      if (settings !== undefined) this.upgrade(settings);
      next = source.next(this.request(next.value));
    }
    this.finishCheckpoint();
    return this.lines;
  }

  private upgrade(settings: FormatSettings): void {
    this.machine.configure(settings);
    this.endOp(`upgrade to level ${settings.level.number}`);
  }

  protected request({ operation, body, nowNs }: TimedRequest): Uint8Array {
    // The pulse is stamped before the imported events of the request.
    const pulseNs = nowNs - 200_000_000n;
    while (this.machine.pulseDue(low(pulseNs), high(pulseNs))) {
      this.execute(Operation.pulse, new Uint8Array(0), pulseNs);
    }
    return this.execute(operation, body, nowNs);
  }

  private execute(operation: number, body: Uint8Array, nowNs: bigint): Uint8Array {
    const { machine, file } = this;
    const baseNs = nowNs > this.lastNs ? nowNs : this.lastNs + 1n;
    const at = baseNs + BigInt(timeTaken(operation, body));
    this.lastNs = at;
    const words = new Uint32Array(Math.ceil(body.length / 4) + 4);
    const bytes = new Uint8Array(words.buffer);
    bytes.set(body);
    const input = [words, bytes, 0, body.length] as const;
    const ask = (): Uint8Array => {
      this.wait((onDone) =>
        machine.prefetch(operation, low(at), high(at), ...input, reply, replyBytes, 0, onDone),
      );
      const size = machine.commit();
      return size === unanswered
        ? answerAlone(machine, () => void file.tick(), undefined, this.options.code?.QueryRun)
        : replyBytes.subarray(0, size);
    };
    // A page of books ends early after many reads from disk. Warm caches keep that out of the transcript.
    if (operation === BookOperation.read || operation === BundleOperation.read) ask();
    const answer = ask().slice();
    if (operation === BookOperation.read) this.options.maskRead?.(answer);
    this.endOp(`operation ${operation}, reply of ${answer.length} bytes ${digestOf(answer)}`);
    return answer;
  }

  protected endOp(text: string): void {
    this.op += 1;
    const { op, engine } = this;
    this.lines.push(`op ${op}: ${text}`);
    this.wait((onDone) => engine.compact(op, onDone));
    if (op % checkpointInterval !== 0) return;
    this.finishCheckpoint();
    engine.freeze(
      op,
      this.trailers().map((words) => ({ words, length: words.length * 4 })),
    );
    this.frozenOp = op;
    const { restartCheckpoints = Number.POSITIVE_INFINITY } = this.options;
    if ((op / checkpointInterval) % restartCheckpoints !== 0) return;
    this.durable();
    this.file.crash();
    this.start();
  }

  protected trailers(): Uint32Array[] {
    const words = new Uint32Array(this.machine.snapshotWords);
    this.machine.snapshot(words, 0);
    return [words];
  }

  /** Its line stands at the same place, whether or not a restart has completed it early. */
  private finishCheckpoint(): void {
    if (this.frozenOp !== 0) this.durable();
    this.lines.push(`root: ${Buffer.from(this.root.buffer).toString("hex").replace(/0+$/, "")}`);
  }

  private durable(): void {
    const { engine } = this;
    this.wait((onDone) => void engine.checkpointWrite(onDone));
    engine.checkpointRoot(this.root, 0);
    engine.checkpointDurable();
    this.frozenOp = 0;
  }

  protected start(): void {
    const { code = today, onEngine, onMerge, cutRows = runs.cutRows } = this.options;
    const allocateWords = (count: number): Uint32Array => new Uint32Array(count);
    const engine = new code.StorageEngine({
      io: this.file,
      file: 0,
      gridAt: 8192,
      gridBytes: 0,
      gridBlocksMax: 20_000,
      cluster,
      checkpointInterval,
      opRowsMax: 2048,
      recentBlocks: 4,
      cacheBytes: 1 << 22,
      pageCopyBytes: 1 << 20,
      pageCache: { limitBytes: 1 << 16, memory: garblingMemory(allocateWords) },
      slabSizeLog2: 16,
      allocateWords,
      extend: null,
      onDamaged: ({ name, reason }) => assert(false, `nothing is damaged: ${name}, ${reason}`),
      onFatal: (text) => assert(false, text),
      runs: { ...runs, cutRows },
      ...this.options.engine,
    });
    onEngine?.(engine);
    for (const [id, index] of engine.indexes.group.indexes.entries()) {
      const completeMerge = index.completeMerge.bind(index);
      index.completeMerge = (...merge) => {
        onMerge?.(id);
        return completeMerge(...merge);
      };
    }
    this.wait((onDone) => {
      engine.open(this.root, (error) => {
        assert(error === null, `the checkpoint opens: ${error}`);
        onDone();
      });
    });
    const machine = new code.StateMachine(engine, {
      batchSizeLimit: bodySizeMax,
      ...this.options.machine,
    });
    if (this.op > 0) assert(machine.restore(engine.trailer(0).words, 0), "the snapshot is read");
    this.wait((onDone) => machine.open(onDone));
    this.engine = engine;
    this.machine = machine;
  }

  /** @param begin - Returns true if it is done at once. */
  protected wait(begin: (onDone: () => void) => boolean | undefined): void {
    let done = false;
    const atOnce = begin(() => {
      done = true;
    });
    if (atOnce !== true) this.file.until(() => done);
  }
}

/** The reference ledger has neither the feed nor copies. A copy takes as long as a create. Nanoseconds. */
function timeTaken(operation: number, body: Uint8Array): number {
  const { readFeed, copyAccounts, copyTransfers } = Level4Operation;
  if (operation === readFeed) return 0;
  if (operation === copyAccounts) return timestampDelta(Operation.createAccounts, body);
  return timestampDelta(operation === copyTransfers ? Operation.createTransfers : operation, body);
}

function low(ns: bigint): number {
  return Number(ns & 0xffff_ffffn);
}

function high(ns: bigint): number {
  return Number(ns >> 32n);
}
