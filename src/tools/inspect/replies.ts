/**
 * Finds the stored replies that a replica needs at startup but that its data file lacks. It applies the startup rule
 * (consensus/clients/stored-replies.ts): the checkpoint's sessions, plus the ops that the log executes after it. A slot
 * may also hold a reply whose session has ended or moved on, possibly torn by a power failure. The replica never reads
 * such a reply.
 */
import type { ClientSessions } from "../../consensus/clients/client-sessions.ts";
import {
  followRequests,
  lostReplyText,
  ReplyLoss,
  replyLoss,
} from "../../consensus/clients/stored-replies.ts";
import { PrepareRequests } from "../../consensus/log/prepare-requests.ts";
import type { FileAtRest } from "../../server/at-rest/file-at-rest.ts";
import { readSessions } from "../../server/at-rest/grid.ts";
import { loadReplies } from "../../server/at-rest/replies.ts";
import { type DataFileLayout, prepareSlotSize } from "../../wal/data-file.ts";
import { scratchMemory } from "../../wal/headers.ts";
import {
  type Damage,
  inspectReplies,
  type JournalSummary,
  type RepliesSummary,
  type SuperblockContent,
} from "../../wal/inspect.ts";
import { isSyncing } from "./views.ts";

export interface RepliesAtRest extends RepliesSummary {
  /** Why a start would refuse, or null. */
  readonly fatal: string | null;
}

export async function readReplies(
  file: FileAtRest,
  layout: DataFileLayout,
  superblock: SuperblockContent,
  journal: JournalSummary,
): Promise<RepliesAtRest> {
  const sessions = await readSessions(file, layout, superblock);
  if (sessions === null) {
    // A state sync fetches the sessions, then their replies. A damaged checkpoint hides which replies are needed.
    return { ...inspectReplies(file, layout, () => !isSyncing(superblock)), fatal: null };
  }
  const { missing, opMax } = await loadReplies(file, layout, sessions);
  const single = superblock.format.replicaCount === 1;
  // A stored reply proves that its op was committed, even without other evidence.
  const last = single ? journal.opHead : Math.max(journal.commitKnown, opMax);
  if (journal.fatal === null) followLog(file, layout, journal, sessions, last);
  const { checkpointOp, restoredOp } = superblock;
  const isNeeded = (slot: number): boolean =>
    replyLoss(sessions, slot, checkpointOp, restoredOp) === ReplyLoss.lost;
  const { slots, damaged } = inspectReplies(file, layout, isNeeded);
  // In a cluster, a replica may have moved to a checkpoint without its replies. It fetches them while it runs.
  const lost = single ? missing.filter(isNeeded) : [];
  const first = lost[0];
  // If the log is rejected, the replies that its replay would produce are unknown.
  const judged = single && journal.fatal === null;
  return {
    slots: slots.map((summary) =>
      lost.includes(summary.slot) ? { ...summary, state: "damaged" } : summary,
    ),
    damaged: [...damaged, ...otherReplies(layout, slots, lost)],
    fatal: judged && first !== undefined ? lostReplyText(first, sessions.replyOp(first)) : null,
  };
}

/** Lost slots that hold a complete reply or nothing, and so look intact by themselves. */
function otherReplies(
  layout: DataFileLayout,
  slots: RepliesSummary["slots"],
  lost: readonly number[],
): Damage[] {
  return lost.flatMap((slot) => {
    const { state } = slots[slot]!;
    if (state !== "good" && state !== "empty") return [];
    const offset = layout.replyAt(slot);
    const what = state === "good" ? "holds an older or newer reply than its session" : "is empty";
    return [{ place: layout.describeOffset(offset), offset, what, serious: true }];
  });
}

/** Advances the sessions by the ops that a start is certain to execute, which recreates their replies. */
function followLog(
  file: FileAtRest,
  layout: DataFileLayout,
  journal: JournalSummary,
  sessions: ClientSessions,
  last: number,
): void {
  const { slotCount } = layout.options;
  const memory = { ...scratchMemory(prepareSlotSize), sizeBytes: prepareSlotSize, id: -1 };
  const requests = new PrepareRequests({ timestampDelta: () => 0 });
  for (let op = journal.checkpointOp + 1; op <= Math.min(last, journal.opHead); op += 1) {
    const { slot, prepare } = journal.slots[op % slotCount]!;
    if (prepare === null || prepare.op !== op) continue;
    if (!file.read(memory.bytes, prepare.size, layout.wholePrepareAt(slot, prepare.size))) continue;
    if (requests.open(memory)) followRequests(sessions, requests, op);
  }
}
