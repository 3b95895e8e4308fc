/**
 * The last step of a state sync: gets the stored replies that the checkpoint's session table names into the file. Peers
 * rely on a complete checkpoint and give up theirs, so it must hold everything that a client may ask for again.
 *
 *   session table ▶ slots read ▶ missing replies fetched or denied ▶ written ▶ synced ──▶ onDone
 *
 * Under load, most sessions have moved on, and peers deny their replies. The log replaces those after the sync.
 *
 * One denial ends the wait, even from a peer whose copy is damaged. The replica asks again once it is open.
 *
 * Invariants:
 * - Only an answer ends the wait for a reply. Silence does not.
 * - The state is not open, so nothing else uses the session table. Opening restores it once more.
 */
import { assert } from "../../core/assert.ts";
import { replySlotSize } from "../../core/limits.ts";
import type { IoBuffer } from "../../io/io.ts";
import type { StorageEngine } from "../../storage/engine.ts";
import type { ClientReplies, ReplyRead } from "../../wal/client-replies.ts";
import type { Superblock } from "../../wal/superblock.ts";
import type { ClientSessions } from "../clients/client-sessions.ts";
import { takeStoredReply } from "../clients/stored-replies.ts";
import type { ReplyRepair } from "./reply-repair.ts";

interface ReplyFetchingOptions {
  readonly superblock: Superblock;
  /** Not open yet. */
  readonly storage: StorageEngine;
  readonly sessions: ClientSessions;
  readonly replies: ClientReplies;
  readonly repair: ReplyRepair;
  /** Has room for a whole slot. */
  readonly buffer: IoBuffer;
  /** A stop was asked for. */
  readonly isStopped: () => boolean;
}

export class ReplyFetching {
  private slot = -1;
  /** Slots whose reply is not in the file. */
  private readonly lacking: number[] = [];

  constructor(
    private readonly options: ReplyFetchingOptions,
    private readonly onDone: () => void,
  ) {}

  /** @param table - The sessions' trailer of the checkpoint that the superblock refers to. */
  start(table: { readonly words: Uint32Array; readonly length: number }): void {
    const { superblock, sessions } = this.options;
    assert(superblock.syncing, "the replies precede the end of the sync");
    // Opening reports a table that cannot be read.
    if (sessions.restore(table.words, table.length / 4)) this.readNext();
    else this.onDone();
  }

  private readNext(): void {
    const { sessions, replies, repair, buffer } = this.options;
    this.slot += 1;
    while (this.slot < sessions.clientsMax && !this.isNeeded(this.slot)) this.slot += 1;
    if (this.slot < sessions.clientsMax) {
      replies.read(this.slot, buffer, this.onRead);
      return;
    }
    for (const slot of this.lacking) sessions.markReplyMissing(slot);
    repair.fetchAll(this.writeNext);
  }

  /** No replica has the replies of sessions that a restore ended. */
  private isNeeded(slot: number): boolean {
    const { sessions, superblock } = this.options;
    return sessions.replyStored(slot) && sessions.session(slot) > superblock.sessionsEndedOp;
  }

  private readonly onRead = (slot: number, result: ReplyRead): void => {
    const { sessions, buffer, isStopped } = this.options;
    if (isStopped()) return;
    if (!takeStoredReply(sessions, slot, result, buffer)) this.lacking.push(slot);
    this.readNext();
  };

  private readonly writeNext = (): void => {
    const { sessions, replies, storage, isStopped } = this.options;
    if (isStopped()) return;
    // They are saved here, before the checkpointer has begun.
    sessions.unsaved.length = 0;
    for (let slot = this.lacking.pop(); slot !== undefined; slot = this.lacking.pop()) {
      if (!sessions.replyStored(slot)) continue;
      replies.write(slot, sessions.replies, slot * replySlotSize, this.writeNext);
      return;
    }
    storage.grid.sync(() => {
      if (!isStopped()) this.onDone();
    });
  };
}
