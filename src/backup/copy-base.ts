/**
 * Copies one checkpoint from a replica that holds it. Every block is verified against its reference. A block that a
 * pack already has is not fetched, so a later base costs only what has changed.
 *
 * Invariants:
 * - A base is returned only if every block of its checkpoint is in a durable pack.
 * - An attempt that fails keeps its packs, so the next one starts further on.
 */
import { blockSize, checkpointStateSize, headerSize, messageSizeMax } from "../core/limits.ts";
import { U128Map } from "../core/u128-map.ts";
import { BlockType, refWords } from "../storage/format.ts";
import type { BlockRequest } from "../storage/grid/block-reader.ts";
import { type Memory, scratchMemory } from "../wal/headers.ts";
import { blocksAt, blocksPerAnswer, Outcome, Topic } from "../wire/backup-message.ts";
import { BasePace } from "./base-pace.ts";
import { type Base, readBase, stateFault } from "./bases.ts";
import type { Catalog } from "./catalog.ts";
import { type BlockRead, type Visitor, walkCheckpoint } from "./checkpoint-walk.ts";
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
import { answerHistory, outcomeOf, type ReplicaReport } from "./replicas.ts";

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
  const hold = catalog.folder.host.randomWords(4);
  try {
    const state = await beginHold(options, hold);
    const packs = await new BlockCopy(options, hold, known).run(state);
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

class BlockCopy implements Visitor {
  readonly roundMax = questionsMax * blocksPerAnswer;
  /** Rows are never freed, and all other blocks are. Apart, the packs of rows stay fully in use. */
  private readonly writers: readonly [PackWriter, PackWriter];
  private readonly pace: BasePace;
  /** One for each question of a round. */
  private readonly rooms = Array.from({ length: questionsMax }, () =>
    scratchMemory(messageSizeMax),
  );

  constructor(
    private readonly options: CopyBaseOptions,
    private readonly hold: Uint32Array,
    private readonly known: KnownBlocks,
  ) {
    const writer = (): PackWriter => new PackWriter(options.catalog.folder, options.onWritten);
    this.writers = [writer(), writer()];
    this.pace = new BasePace(options.bytesPerSecond);
  }

  async run(state: Memory): Promise<PackUse[]> {
    try {
      const failure = await walkCheckpoint(formatOf(this.options.catalog.identity), state, this);
      for (const writer of this.writers) await writer.finish();
      if (failure !== null) throw new BaseFailure(failure);
    } finally {
      for (const writer of this.writers) await writer.discard();
    }
    return [...this.known.taken, ...this.writers.flatMap((writer) => writer.packs)];
  }

  wants({ ref }: BlockRequest): boolean {
    return !this.known.take(ref);
  }

  received({ ref, type }: BlockRequest, block: Uint8Array): void {
    this.writers[type === BlockType.rows ? 0 : 1].add(ref, block);
  }

  onProgress(done: number, all: number): void {
    this.options.onProgress(done, all);
  }

  /** The blocks of the round before are written in the pause, so that hashing them does not look like a slow replica. */
  async fetch(reads: readonly BlockRead[]): Promise<string | null> {
    const { signal } = this.options;
    const { host } = this.options.catalog.folder;
    const startMs = host.monotonicMs();
    const questions: Promise<string | null>[] = [];
    for (let at = 0; at < reads.length; at += blocksPerAnswer) {
      questions.push(
        this.ask(reads.slice(at, at + blocksPerAnswer), this.rooms[questions.length]!),
      );
    }
    const failures = await Promise.all(questions);
    const pauseMs = this.pace.pauseMs(reads.length * blockSize, host.monotonicMs() - startMs);
    const steps = [host.sleep(pauseMs, signal), ...this.writers.map((writer) => writer.flush())];
    for (const step of await Promise.allSettled(steps)) {
      if (step.status === "rejected") throw step.reason;
    }
    if (signal.aborted) return "the backup was stopped";
    return failures.find((failure) => failure !== null) ?? null;
  }

  private async ask(reads: readonly BlockRead[], room: Memory): Promise<string | null> {
    const { link } = this.options.from;
    const addresses = reads.map(({ address }) => address);
    const answer = await link.ask({ topic: Topic.blocks, hold: this.hold, addresses }, room);
    if (answer === null) return link.trouble;
    const whole = answer.bytes.length === blocksAt + reads.length * blockSize;
    if (outcomeOf(answer) !== Outcome.ok || !whole)
      return "it stopped holding its checkpoint; see its log";
    for (const [index, { target }] of reads.entries()) {
      const at = blocksAt + index * blockSize;
      target.set(answer.bytes.subarray(at, at + blockSize));
    }
    return null;
  }
}
