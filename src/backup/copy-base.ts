/**
 * Copies one checkpoint from a replica that holds it. Every block is verified against its reference. A block that a
 * pack already has is not fetched, so a later base costs only what has changed.
 *
 * A base takes about 50 bytes of memory per block in this process, and its hold as much per copied block in the
 * replica. It arrives at 2 MiB per round trip, and the log at 1 MiB.
 *
 * Invariants:
 * - A base is returned only if every block of its checkpoint is in a durable pack.
 * - An attempt that fails keeps its packs, so the next one starts further on.
 */

import { blockSize } from "../core/limits.ts";
import { U128Map } from "../core/u128-map.ts";
import { BlockType, refWords } from "../storage/format.ts";
import type { BlockRequest } from "../storage/grid/block-reader.ts";
import type { Memory } from "../wal/headers.ts";
import { BasePace } from "./base-pace.ts";
import { type Base, readBase } from "./bases.ts";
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
import { CopyFailure, type RemoteCheckpoint, withRemoteCheckpoint } from "./remote-checkpoint.ts";
import type { ReplicaReport } from "./replicas.ts";

export interface CopyBaseOptions {
  readonly catalog: Catalog;
  readonly from: ReplicaReport;
  readonly bytesPerSecond: number;
  readonly signal: AbortSignal;
  readonly onWritten: (bytes: number) => void;
  /** In blocks. */
  readonly onProgress: (done: number, all: number) => void;
}

/** @throws {CopyFailure} or {BackupError} */
export async function copyBase(options: CopyBaseOptions): Promise<Base> {
  const { catalog, from } = options;
  // First, because the replica lets go of its checkpoint if no question comes for a while.
  const known = await KnownBlocks.read(catalog);
  return withRemoteCheckpoint(catalog, from.link, async (remote) => {
    const { state } = remote;
    const packs = await new BlockCopy(options, remote, known).run(state);
    const { levelMax, levelMaxAsked } = from;
    return { ...momentOf(state.words), state, levelMax, levelMaxAsked, packs };
  });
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
    const { folder, identity, ranges, packs, packsInUse, problems, damaged } = catalog;
    const latest = ranges.at(-1)?.run.bases.at(-1);
    const ofLatest = latest === undefined ? [] : (await readBase(folder, identity, latest)).packs;
    // A later base that has lost a pack still has the others.
    const others = [...packs.keys()].filter(
      (digest) => problems.length > 0 || !packsInUse?.has(digest),
    );
    const indexes: [string, Uint32Array][] = [];
    for (const digest of new Set([...others, ...ofLatest.map((pack) => pack.digest)])) {
      if (damaged.has(digest)) continue;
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
  readonly roundMax: number;
  /** Rows are never freed, and all other blocks are. Apart, the packs of rows stay fully in use. */
  private readonly writers: readonly [PackWriter, PackWriter];
  private readonly pace: BasePace;

  constructor(
    private readonly options: CopyBaseOptions,
    private readonly remote: RemoteCheckpoint,
    private readonly known: KnownBlocks,
  ) {
    const writer = (): PackWriter => new PackWriter(options.catalog.folder, options.onWritten);
    this.writers = [writer(), writer()];
    this.roundMax = remote.roundMax;
    this.pace = new BasePace(options.bytesPerSecond);
  }

  async run(state: Memory): Promise<PackUse[]> {
    try {
      const failure = await walkCheckpoint(formatOf(this.options.catalog.identity), state, this);
      for (const writer of this.writers) await writer.finish();
      if (failure !== null) throw new CopyFailure(failure);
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
    const failure = await this.remote.fetch(reads);
    const pauseMs = this.pace.pauseMs(reads.length * blockSize, host.monotonicMs() - startMs);
    const steps = [host.sleep(pauseMs, signal), ...this.writers.map((writer) => writer.flush())];
    for (const step of await Promise.allSettled(steps)) {
      if (step.status === "rejected") throw step.reason;
    }
    if (signal.aborted) return "the backup was stopped";
    return failure;
  }
}
