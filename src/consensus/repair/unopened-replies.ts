/**
 * The stored replies of a replica that cannot open its checkpoint for lack of a block. It has no session table, but its
 * file may hold the last copy of a reply. So it reads every slot, and finds a reply by its checksum.
 *
 * Invariant: it uses the memory of the stored replies only while the session table is empty. Opening owns it afterwards.
 */
import { replySlotSize } from "../../core/limits.ts";
import { u128Equal } from "../../core/u128.ts";
import type { IoBuffer } from "../../io/io.ts";
import { type ClientReplies, ReplyRead } from "../../wal/client-replies.ts";
import { frame } from "../../wire/header.ts";
import type { ClientSessions } from "../clients/client-sessions.ts";

export interface UnopenedRepliesOptions {
  readonly sessions: ClientSessions;
  readonly replies: Pick<ClientReplies, "canRead" | "read">;
  readonly allocate: (sizeBytes: number) => IoBuffer;
}

export class UnopenedReplies {
  private hasBegun = false;
  private slotsRead = 0;

  constructor(private readonly options: UnopenedRepliesOptions) {}

  /** Begins to read the slots, once. */
  load(): void {
    const { sessions, replies, allocate } = this.options;
    if (this.hasBegun || sessions.count > 0 || !replies.canRead) return;
    this.hasBegun = true;
    replies.read(0, allocate(replySlotSize), this.onRead);
  }

  get isLoaded(): boolean {
    return this.slotsRead === this.options.sessions.clientsMax;
  }

  private readonly onRead = (slot: number, result: ReplyRead, buffer: IoBuffer): void => {
    const { sessions, replies } = this.options;
    if (sessions.count > 0) return;
    if (result === ReplyRead.ok) {
      const reply = buffer.bytes.subarray(0, buffer.words[frame.word.size]);
      sessions.replies.bytes.set(reply, slot * replySlotSize);
    }
    this.slotsRead += 1;
    if (!this.isLoaded) replies.read(this.slotsRead, buffer, this.onRead);
  };

  /** The slot that holds the reply with this checksum, or −1. */
  find(words: Uint32Array, checksumAt: number): number {
    const stored = this.options.sessions.replies.words;
    for (let slot = 0; slot < this.slotsRead; slot += 1) {
      const at = (slot * replySlotSize) / 4 + frame.word.checksum;
      if (u128Equal(stored, at, words, checksumAt)) return slot;
    }
    return -1;
  }
}
