/**
 * The log of every view. Each prepare names its parent, so all prepares of a seed form a tree. The log of view v is the
 * path from the root to the head that its primary chose, and then the prepares of view v.
 *
 * Invariant: a header that a replica records or reports under a log view belongs to that view's log. A view change
 * trusts every header of the highest log view, so a stale one could take the place of a committed op.
 */
import { headerWords } from "../../../src/core/limits.ts";
import { headerOp, headerView } from "../../../src/wal/headers.ts";
import { prepareHeader } from "../../../src/wire/header.ts";
import { isBlankHeader } from "../../../src/wire/replica-messages.ts";
import { checksumNumber } from "./disk-facts.ts";
import type { Fail } from "./history.ts";

/** The path from the root to one prepare. It is filled from the top, as far as somebody asks. */
export class Path {
  private readonly downwards: number[];

  constructor(
    private readonly parents: ReadonlyMap<number, number>,
    readonly head: number,
    checksum: number,
  ) {
    this.downwards = [checksum];
  }

  has(op: number, checksum: number): boolean {
    const { downwards, head } = this;
    while (downwards.length <= head - op) downwards.push(this.parents.get(downwards.at(-1)!) ?? -1);
    return op <= head && downwards[head - op] === checksum;
  }
}

export class LogTree {
  private readonly parents = new Map<number, number>();
  /** By view. A primary that dies before its choice is durable chooses again; the last choice is the log. */
  private readonly choices: Path[][] = [];

  /** @param committed - The checksum of a committed op. */
  constructor(
    private readonly committed: (op: number) => number | undefined,
    private readonly fail: Fail,
  ) {}

  /** A prepare with the header at words[at] exists. */
  add(words: Uint32Array, at: number): void {
    const parent = checksumNumber(words, at + prepareHeader.word.parent);
    this.parents.set(checksumNumber(words, at), parent);
  }

  pathTo(words: Uint32Array, at: number): Path {
    this.add(words, at);
    return new Path(this.parents, headerOp(words, at), checksumNumber(words, at));
  }

  /** The primary of `view` has chosen the log that ends with the header at words[at]. */
  chose(view: number, words: Uint32Array, at: number): void {
    this.choices[view] ??= [];
    this.choices[view].push(this.pathTo(words, at));
  }

  /** Whether a log of a view above `view`, up to `viewMax`, was chosen without this prepare. */
  isDropped(op: number, checksum: number, view: number, viewMax: number): boolean {
    for (let later = view + 1; later <= viewMax; later += 1) {
      if (this.choices[later]?.some((path) => !path.has(op, checksum))) return true;
    }
    return false;
  }

  /**
   * A replica's checkpoint may come from a later view than its log, so a committed header passes up to there.
   * @param claim - `r1 reports`.
   */
  check(claim: string, logView: number, checkpointOp: number, headers: Uint32Array): void {
    for (let at = 0; at < headers.length; at += headerWords) {
      if (isBlankHeader(headers, at)) continue;
      const op = headerOp(headers, at);
      const view = headerView(headers, at);
      const checksum = checksumNumber(headers, at);
      if (view === logView || this.choices[logView]?.at(-1)?.has(op, checksum)) continue;
      if (op <= checkpointOp && (op === 0 || this.committed(op) === checksum)) continue;
      this.fail(`${claim} op ${op} of view ${view} in the log of view ${logView}, which lacks it`);
    }
  }
}
