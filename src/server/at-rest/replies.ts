/** The stored replies in the data file of a stopped replica. */
import type { ClientSessions } from "../../consensus/clients/client-sessions.ts";
import { takeStoredReply } from "../../consensus/clients/stored-replies.ts";
import { replySlotSize } from "../../core/limits.ts";
import { u64ReadNumber } from "../../core/u128.ts";
import { ClientReplies, ReplyRead } from "../../wal/client-replies.ts";
import type { DataFileLayout } from "../../wal/data-file.ts";
import type { FileReader } from "../../wal/inspect.ts";
import { replyHeader } from "../../wire/header.ts";
import { FileIoAtRest } from "./file-at-rest.ts";

/** Loads the replies of the checkpoint's sessions. Returns the slots that hold another reply, and the highest op. */
export async function loadReplies(
  file: FileReader,
  layout: DataFileLayout,
  sessions: ClientSessions,
): Promise<{ readonly missing: readonly number[]; readonly opMax: number }> {
  const io = new FileIoAtRest(file);
  const replies = new ClientReplies({ io, file: 0, layout, onFatal: () => {} });
  const buffer = io.allocate(replySlotSize);
  const read = (slot: number): Promise<ReplyRead> =>
    new Promise((resolve) => replies.read(slot, buffer, (_, result) => resolve(result)));
  const missing: number[] = [];
  let opMax = 0;
  for (let slot = 0; slot < sessions.clientsMax; slot += 1) {
    if (!sessions.replyStored(slot)) continue;
    const result = await read(slot);
    if (result === ReplyRead.ok) {
      opMax = Math.max(opMax, u64ReadNumber(buffer.words, replyHeader.word.op));
    }
    if (!takeStoredReply(sessions, slot, result, buffer)) missing.push(slot);
  }
  return { missing, opMax };
}
