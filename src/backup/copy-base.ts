/**
 * Copies one checkpoint from a replica that holds it. The storage layer's own readers walk the checkpoint and verify
 * every block against its reference; their reads become questions to the replica. A block that a pack already has is
 * not fetched, so a later base costs only what has changed.
 *
 * Invariants:
 * - A base is returned only if every block of its checkpoint is in a durable pack.
 * - An attempt that fails keeps its packs, so the next one starts further on.
 */
import { randomFillSync } from "node:crypto";
import { assert, unreachable } from "../core/assert.ts";
import { blockSize, checkpointStateSize, headerSize } from "../core/limits.ts";
import { U128Map } from "../core/u128-map.ts";
import type { Completion, FileIo, IoBuffer } from "../io/io.ts";
import { CheckpointReader } from "../storage/checkpoint/checkpoint-reader.ts";
import { CheckpointState } from "../storage/checkpoint/checkpoint-state.ts";
import { RefCursor, visitAll } from "../storage/checkpoint/ref-cursor.ts";
import { rootIsEmpty } from "../storage/checkpoint/root.ts";
import { BlockType, gridBlocksLimit, refWords } from "../storage/format.ts";
import { BlockReader, type BlockSource } from "../storage/grid/block-reader.ts";
import { Grid } from "../storage/grid/grid.ts";
import { IndexesState } from "../storage/runs/index-state.ts";
import { runConstantsDefault } from "../storage/runs/options.ts";
import { type Memory, scratchMemory } from "../wal/headers.ts";
import { checkpointLayout } from "../wal/superblock-layout.ts";
import { blocksAt, blocksPerAnswer, Outcome, Topic } from "../wire/backup-message.ts";
import { type Base, readBase, stateFault } from "./bases.ts";
import type { Catalog } from "./catalog.ts";
import { formatOf } from "./identity.ts";
import {
  markUsed,
  newPackUse,
  type PackUse,
  PackWriter,
  packBlocksMax,
  readPackIndex,
} from "./packs.ts";
import { momentOf } from "./prepares.ts";
import { answerHistory, outcomeOf, pause, type ReplicaReport } from "./replicas.ts";

/** Another attempt, or another replica, may succeed. The message follows "because". */
export class BaseFailure extends Error {}

/** Questions for blocks in flight. With one for the log and one for the state, they fill a client's send queue. */
const questionsMax = 2;

export interface CopyBaseOptions {
  readonly catalog: Catalog;
  readonly from: ReplicaReport;
  readonly bytesPerSecond: number;
  readonly signal: AbortSignal;
  readonly onWritten: (bytes: number) => void;
  /** In blocks. */
  readonly onProgress: (done: number, all: number) => void;
}

/** @throws {BaseFailure} or {BackupError} */
export async function copyBase(options: CopyBaseOptions): Promise<Base> {
  const { catalog, from } = options;
  // Before the hold, which ends if no question comes for a while.
  const known = await KnownBlocks.read(catalog);
  const hold = randomFillSync(new Uint32Array(4));
  try {
    const state = await beginHold(options, hold);
    const root = state.words.subarray(checkpointLayout.word.storageRoot);
    const packs = rootIsEmpty(root) ? [] : await new Walk(options, hold, known).run(root);
    return { ...momentOf(state.words), state, levelMax: from.levelMax, packs };
  } finally {
    await from.link.ask({ topic: Topic.release, hold });
  }
}

async function beginHold({ catalog, from }: CopyBaseOptions, hold: Uint32Array): Promise<Memory> {
  const answer = await from.link.ask({ topic: Topic.hold, hold });
  if (answer === null) throw new BaseFailure(from.link.trouble);
  if (outcomeOf(answer) !== Outcome.ok || answerHistory(answer) !== catalog.identity.history) {
    throw new BaseFailure("it is busy with another backup, or cannot create a temporary file");
  }
  const state = scratchMemory(checkpointStateSize);
  state.bytes.set(answer.bytes.subarray(headerSize, headerSize + checkpointStateSize));
  const fault = stateFault(state, formatOf(catalog.identity));
  if (fault !== null) throw new BaseFailure(`its checkpoint ${fault}`);
  return state;
}

/** The blocks of the latest base, and those of attempts since. A block's checksum covers its address. */
class KnownBlocks {
  private readonly places: U128Map;
  private readonly uses: PackUse[];

  private constructor(indexes: readonly (readonly [string, Uint32Array])[]) {
    this.uses = indexes.map(([digest, refs]) => newPackUse(digest, refs.length / refWords));
    this.places = new U128Map(this.uses.reduce((sum, { blocks }) => sum + blocks, 0));
    for (const [pack, [, refs]] of indexes.entries()) {
      for (let block = 0; block * refWords < refs.length; block += 1) {
        this.places.set(refs, block * refWords + 1, pack * packBlocksMax + block);
      }
    }
  }

  static async read(catalog: Catalog): Promise<KnownBlocks> {
    const { folder, identity, ranges, packs, packsInUse, problems } = catalog;
    const latest = ranges.at(-1)?.run.bases.at(-1);
    const ofLatest = latest === undefined ? [] : (await readBase(folder, identity, latest)).packs;
    // A later base that has lost a pack still has the others.
    const others = [...packs.keys()].filter(
      (digest) => problems.length > 0 || !packsInUse?.has(digest),
    );
    const indexes: [string, Uint32Array][] = [];
    for (const digest of new Set([...others, ...ofLatest.map((pack) => pack.digest)])) {
      const refs = await readPackIndex(folder, digest, packs.get(digest)!);
      if (refs !== null) indexes.push([digest, refs]);
    }
    return new KnownBlocks(indexes);
  }

  /** Whether a pack has this block. If so, the new base uses it. */
  take(ref: Uint32Array): boolean {
    const place = this.places.get(ref, 1);
    if (place === -1) return false;
    markUsed(this.uses[Math.floor(place / packBlocksMax)]!, place % packBlocksMax);
    return true;
  }

  get taken(): PackUse[] {
    return this.uses.filter(({ used }) => used.some((bits) => bits !== 0));
  }
}

interface Read {
  readonly completion: Completion;
  readonly address: number;
  readonly target: Uint8Array;
}

class Walk implements FileIo {
  private readonly reads: Read[] = [];
  /** Rows are never freed, and all other blocks are. Apart, the packs of rows stay fully in use. */
  private readonly writers: readonly [PackWriter, PackWriter];
  private finished = false;
  private failure: string | null = null;
  private done = 0;
  private all = 0;

  constructor(
    private readonly options: CopyBaseOptions,
    private readonly hold: Uint32Array,
    private readonly known: KnownBlocks,
  ) {
    const writer = (): PackWriter => new PackWriter(options.catalog.folder, options.onWritten);
    this.writers = [writer(), writer()];
  }

  async run(root: Uint32Array): Promise<PackUse[]> {
    try {
      this.start(root);
      await this.serveReads();
      for (const writer of this.writers) await writer.finish();
    } finally {
      for (const writer of this.writers) await writer.discard();
    }
    if (this.failure !== null) throw new BaseFailure(this.failure);
    return [...this.known.taken, ...this.writers.flatMap((writer) => writer.packs)];
  }

  private start(root: Uint32Array): void {
    const { cluster, barOps } = formatOf(this.options.catalog.identity);
    const place = {
      io: this,
      file: 0,
      gridAt: 0,
      gridBytes: 0,
      gridBlocksMax: gridBlocksLimit - 1,
    };
    const grid = new Grid({ ...place, cluster, extend: null, onFatal: () => {} });
    const state = new CheckpointState(new IndexesState({ ...runConstantsDefault, barOps }));
    const reader = new BlockReader(grid, grid.staging, null);
    new CheckpointReader(reader, state, grid.freeSet, () => {}).read(root, (error) => {
      if (error !== null) {
        this.failure = `its checkpoint cannot be read: ${error.replace(/\.$/, "")}`;
        return;
      }
      this.all = grid.freeSet.acquiredCount - grid.freeSet.releasedCount;
      reader.run(this.newBlocks(new RefCursor(state, visitAll)), () => {
        this.finished = true;
      });
    });
  }

  private newBlocks(cursor: RefCursor): BlockSource {
    return {
      next: (request) => {
        while (cursor.next(request)) {
          this.done += 1;
          if (!this.known.take(request.ref)) return true;
        }
        return false;
      },
      received: ({ ref, type }, words, at) => {
        const block = new Uint8Array(words.buffer, words.byteOffset + at * 4, blockSize);
        this.writers[type === BlockType.rows ? 0 : 1].add(ref, block);
      },
      damaged: (_, { name, reason }) => {
        this.failure ??= `its ${name} is damaged (${reason})`;
      },
    };
  }

  /** Each round completes reads, which makes the readers start more. Writing overlaps with the next round's questions. */
  private async serveReads(): Promise<void> {
    const { signal, bytesPerSecond, onProgress } = this.options;
    while (!this.finished && this.failure === null) {
      assert(this.reads.length > 0, "an unfinished walk waits for a read");
      const round = this.reads.splice(0, questionsMax * blocksPerAnswer);
      const steps = [pause((1000 * round.length * blockSize) / bytesPerSecond, signal)];
      for (let at = 0; at < round.length; at += blocksPerAnswer) {
        steps.push(this.fetch(round.slice(at, at + blocksPerAnswer)));
      }
      steps.push(...this.writers.map((writer) => writer.flush()));
      for (const step of await Promise.allSettled(steps)) {
        if (step.status === "rejected") throw step.reason;
      }
      if (signal.aborted) this.failure ??= "the backup was stopped";
      if (this.failure !== null) return;
      for (const { completion } of round) {
        completion.busy = false;
        completion.result = blockSize;
        completion.onDone(completion);
      }
      onProgress(this.done, this.all);
    }
  }

  private async fetch(reads: readonly Read[]): Promise<void> {
    const { link } = this.options.from;
    const addresses = reads.map(({ address }) => address);
    const answer = await link.ask({ topic: Topic.blocks, hold: this.hold, addresses });
    const whole = answer?.bytes.length === blocksAt + reads.length * blockSize;
    if (answer === null || outcomeOf(answer) !== Outcome.ok || !whole) {
      this.failure ??=
        answer === null ? link.trouble : "it stopped holding its checkpoint; see its log";
      return;
    }
    for (const [index, { target }] of reads.entries()) {
      const at = blocksAt + index * blockSize;
      target.set(answer.bytes.subarray(at, at + blockSize));
    }
  }

  // The grid's view of the replica's file.

  allocate(sizeBytes: number): IoBuffer {
    return { ...scratchMemory(sizeBytes), sizeBytes, id: 0 };
  }

  read(
    completion: Completion,
    _file: number,
    buffer: IoBuffer,
    bufferAt: number,
    length: number,
    fileAt: number,
  ): void {
    assert(length === blockSize, "a walk reads whole blocks");
    completion.busy = true;
    const target = buffer.bytes.subarray(bufferAt, bufferAt + length);
    this.reads.push({ completion, address: fileAt / blockSize + 1, target });
  }

  write(): void {
    unreachable("a backup never writes to a replica");
  }

  sync(): void {
    unreachable("a backup never writes to a replica");
  }
}
