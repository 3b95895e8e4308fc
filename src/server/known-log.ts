/**
 * Decides which prepares provably belong to the log of a stopped replica. A place in its journal is no proof: below a
 * gap, the journal may still hold an op that a view has discarded, and that op continues the chain from the checkpoint.
 *
 * So proof runs downwards. It starts at the checkpoint, the recorded head, the recorded headers of uncommitted ops,
 * and the prepares of the log view. From there it reaches:
 * - the parent that a header names;
 * - across a gap, an earlier op of the same view, because a primary prepares each op once and never truncates.
 *
 * Any header also proves that its ancestors up to its `commit` are committed, even if it was discarded itself.
 *
 * Invariants:
 * - A commit number alone proves no prepare. It says that some op of that number is committed, but not which.
 * - Other files may supply headers. At or below the checkpoint they count only by the hash chain, so a fork that has
 *   reused a view number never passes for an ancestor.
 */
import { headerWords } from "../core/limits.ts";
import { u128Text } from "../wal/data-file.ts";
import { headerCommit, headerOp, headerView } from "../wal/headers.ts";
import type { Journal } from "../wal/journal.ts";
import type { Superblock } from "../wal/superblock.ts";
import { prepareHeader } from "../wire/header.ts";

/** A prepare's place in the hash chain. */
export interface Link {
  readonly op: number;
  readonly checksum: string;
  readonly parent: string;
  /** The view that prepared it. */
  readonly view: number;
  readonly commit: number;
}

/** The standing of a committed op, which no view overrules. */
export const committed = Number.POSITIVE_INFINITY;

/** What a source knows of one op. */
export interface Mark extends Link {
  /** The latest view whose log is known to hold it, or `committed`. */
  readonly standing: number;
}

export function linkOf(words: Uint32Array, at: number): Link {
  return {
    op: headerOp(words, at),
    checksum: u128Text(words, at),
    parent: u128Text(words, at + prepareHeader.word.parent),
    view: headerView(words, at),
    commit: headerCommit(words, at),
  };
}

/** The headers above the checkpoint, in order. */
export function linksOf(journal: Journal): Link[] {
  const links: Link[] = [];
  for (let op = journal.checkpointed + 1; op <= journal.opMax; op += 1) {
    if (journal.hasHeader(op)) links.push(linkOf(journal.headers, journal.headerAt(op)));
  }
  return links;
}

/**
 * @param journal - After `layViewOver`.
 * @param own - More headers from the same file, such as those that its checkpoint covers.
 * @param others - Headers from other files.
 * @returns By op.
 */
export function knownLog(
  journal: Journal,
  superblock: Superblock,
  own: readonly Link[] = [],
  others: readonly Link[] = [],
): Map<number, Mark> {
  const checkpoint = linkOf(superblock.checkpointHeader, 0);
  // A replica may have moved to a checkpoint from a later view than its log. Those ops cannot follow it.
  const live = linksOf(journal).filter(({ view }) => view >= checkpoint.view);
  const byChecksum = new Map([...live, ...own, ...others].map((link) => [link.checksum, link]));
  const byOp = [...live, ...own, ...others.filter(({ op }) => op > checkpoint.op)];
  byOp.sort((a, b) => b.op - a.op);
  const below = ({ op, parent, view }: Link): Link | undefined =>
    byChecksum.get(parent) ?? byOp.find((link) => link.view === view && link.op < op - 1);

  const marks = new Map<number, Mark>();
  const markDown = (top: Link, opMax: number, standing: number): void => {
    for (let link: Link | undefined = top; link !== undefined; link = below(link)) {
      if (link.op > opMax) continue;
      if ((marks.get(link.op)?.standing ?? -1) >= standing) return;
      marks.set(link.op, { ...link, standing });
    }
  };
  markDown(checkpoint, checkpoint.op, committed);
  for (const link of [...live, ...own]) markDown(link, link.commit, committed);
  const starts = live.filter((link) => isOfLog(link, superblock));
  const commit =
    superblock.formatOptions.replicaCount === 1
      ? journal.opMax
      : Math.max(superblock.commitMax, ...starts.map((link) => link.commit));
  for (const link of starts) {
    markDown(link, commit, committed);
    markDown(link, link.op, superblock.logView);
  }
  return marks;
}

function isOfLog({ op, view }: Link, superblock: Superblock): boolean {
  const { logView, viewHeaders, viewHeaderCount, commitMax } = superblock;
  // Without a record, no view has truncated anything.
  if (viewHeaderCount === 0 || view === logView) return true;
  for (let index = 0; index < viewHeaderCount; index += 1) {
    // Release 0.3.0 may have recorded a discarded op in the place of a committed one.
    if (headerOp(viewHeaders, index * headerWords) === op) return index === 0 || op > commitMax;
  }
  return false;
}
