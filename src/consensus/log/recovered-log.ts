/**
 * Decides which of the recovered prepares belong to the replica's log. The journal may also hold prepares that a view
 * change truncated and whose slots have not been overwritten yet.
 *
 * The superblock records the log view and the last headers of the log, as known when it was written: when the replica
 * adopted the log, or later when it left for another view. It follows that:
 * - Every op above the recorded head was prepared in the log view.
 * - The recorded headers belong to the log, whatever their slots hold.
 * - If an uncommitted op has no recorded header, the replica did not know it. The prepare in its slot was truncated,
 *   unless it was prepared in the log view and arrived later. The replica has acknowledged nothing else for that op in
 *   this log view, so it may nack it.
 * - The slot of a committed op may hold that op or a truncated one. It stays in the table, because it may be the last
 *   copy. Only the chain of checksums can tell (header-chain.ts).
 * - The journal holds nothing from a view after the log view.
 */
import { assert } from "../../core/assert.ts";
import { levelFirst } from "../../core/format-level.ts";
import { headerWords } from "../../core/limits.ts";
import { headerOp } from "../../wal/headers.ts";
import type { Journal } from "../../wal/journal.ts";
import type { Superblock } from "../../wal/superblock.ts";
import { prepareLevel } from "../../wire/upgrade.ts";

/**
 * Applies the superblock's recorded headers to the recovered journal.
 * @returns The head.
 */
export function layViewOver(journal: Journal, superblock: Superblock): number {
  const { viewHeaders, viewHeaderCount } = superblock;
  assert(
    journal.checkpointed === superblock.checkpointOp,
    "the journal opened at the durable checkpoint",
  );
  if (viewHeaderCount === 0) return journal.opHighest;
  const head = headerOp(viewHeaders, 0);
  journal.removeCutOff(superblock);
  for (let at = 0; at < viewHeaderCount * headerWords; at += headerWords) {
    // The header fits: a replica adopts only a log that its journal has room for.
    if (headerOp(viewHeaders, at) > journal.checkpointed) journal.installHeader(viewHeaders, at);
  }
  const { opHighest } = journal;
  assert(opHighest >= head, "the recovered log reaches the recorded head");
  return opHighest;
}

/** The highest format level of the ops above the checkpoint, truncated ones included. */
export function highestLevel(journal: Journal): number {
  let level = levelFirst.number;
  for (let op = journal.checkpointed + 1; op <= journal.opMax; op += 1) {
    if (!journal.hasHeader(op)) continue;
    level = Math.max(level, prepareLevel(journal.headers, journal.headerAt(op)));
  }
  return level;
}
