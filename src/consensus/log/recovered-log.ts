/**
 * Decides which of the recovered prepares belong to the replica's log. The journal may also hold prepares that a view
 * change truncated and whose slots have not been overwritten yet.
 *
 * The superblock records the log view and the last headers of the log, as known when it was written: when the replica
 * adopted the log, or later when it left for another view. It follows that:
 * - Every op above the recorded head was prepared in the log view.
 * - The recorded headers belong to the log, whatever their slots hold.
 * - If an op in that range has no recorded header, the replica did not know it. The prepare in its slot was truncated,
 *   unless it was prepared in the log view and arrived later. The replica has acknowledged nothing else for that op in
 *   this log view, so it may nack it.
 * - The journal holds nothing from a view after the log view.
 */
import { assert } from "../../core/assert.ts";
import { levelFirst } from "../../core/format-level.ts";
import { headerWords, viewHeadersMax } from "../../core/limits.ts";
import { headerOp } from "../../wal/headers.ts";
import type { Journal } from "../../wal/journal.ts";
import type { Superblock } from "../../wal/superblock.ts";
import { prepareLevel } from "../../wire/upgrade.ts";

/**
 * Applies the superblock's recorded headers to the recovered journal.
 * @returns The head.
 */
export function layViewOver(journal: Journal, superblock: Superblock): number {
  const { viewHeaders, viewHeaderCount, logView } = superblock;
  assert(
    journal.checkpointed === superblock.checkpointOp,
    "the journal opened at the durable checkpoint",
  );
  if (viewHeaderCount === 0) return journal.opHighest;
  const head = headerOp(viewHeaders, 0);
  journal.removeStale(head, logView);
  let index = 0;
  for (let op = head; op > head - viewHeadersMax && op > journal.checkpointed; op -= 1) {
    const at = index * headerWords;
    if (index < viewHeaderCount && headerOp(viewHeaders, at) === op) {
      // The header fits: a replica adopts only a log that its journal has room for.
      journal.installHeader(viewHeaders, at);
      index += 1;
    } else {
      journal.removeUnlessOf(op, logView);
    }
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
