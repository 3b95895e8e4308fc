/**
 * The session table: the registered clients and the latest reply to each. It is replicated state: every replica makes
 * the same changes when it executes the same op. A retried request is therefore answered but never executed twice, even
 * across restarts (docs/protocol/wire.md §6).
 *
 * Replies to state-changing requests are stored whole, in one fixed memory slot per session. Checkpoints write them to
 * the replies zone of the data file. A read that skips the log changes no entry. Of a logged one only the header is
 * stored: when repeated, it runs again and answers with the op, timestamp and context of its first run.
 *
 * A session with several writes in flight also has the replies to those (window-replies.ts).
 *
 * A stored reply may be missing, because the file lost it or never had it. Peers supply it (reply-repair.ts).
 *
 * Invariants:
 * - `slots` maps exactly the clients of the occupied entries.
 * - A stored reply that is not missing carries the op of its entry's header.
 * - The missing and touched flags are local to this replica. Checkpoints contain neither.
 * - The lowest free slot is assigned first, so all replicas choose the same slots.
 */

import { assert } from "../../core/assert.ts";
import { headerSize, headerWords, replyBodyStoredMax, replySlotSize } from "../../core/limits.ts";
import { clientText, type LogDebug } from "../../core/log.ts";
import { u64ReadNumber, u64WriteNumber, u128IsZero } from "../../core/u128.ts";
import { U128Map } from "../../core/u128-map.ts";
import type { IoBuffer } from "../../io/io.ts";
import {
  clientOwnerWord,
  registerVictimsMax,
  victimsAbsentWord,
} from "../../protocol/operations.ts";
import { Command, frame, replyHeader } from "../../wire/header.ts";
import { SessionReaders } from "./session-readers.ts";
import { WindowReplies } from "./window-replies.ts";

/** Words of one entry in the checkpoint: client, session, flags, words of its window, reply header. The windows follow the entries. */
const entryWords = 4 + 2 + 1 + 1 + headerWords;
const entryOccupied = 1;
const entryReplyStored = 2;

/** Words before the entries: a count of entries, and three reserved zeros. */
const prefixWords = 4;

export class ClientSessions {
  debug: LogDebug = undefined;
  readonly clientsMax: number;
  /** Stored replies: slot s lies at s × replySlotSize. */
  readonly replies: IoBuffer;
  readonly readers: SessionReaders;
  readonly windows: WindowReplies;
  private readonly slots: U128Map;
  private readonly occupied: Uint8Array;
  private readonly kept: Uint8Array;
  /** Session number (the op of its register) per slot. */
  private readonly sessions: Float64Array;
  /** Header of the latest reply per slot. */
  private readonly headers: Uint32Array;
  /** Slots whose stored reply was lost here but is on other replicas, and their count. */
  private readonly missing: Uint8Array;
  missingReplies = 0;
  /** Slots whose reply is here but not in the file: a peer sent it, or the scrubber found it damaged. */
  readonly unsaved: number[] = [];
  /** Slots whose entry has changed since the last `snapshot`. */
  private readonly touched: Uint8Array;

  /**
   * @param replies - clientsMax × replySlotSize bytes; touched only as sessions need it.
   */
  constructor(clientsMax: number, replies: IoBuffer) {
    assert(replies.sizeBytes >= clientsMax * replySlotSize, "every session has a reply slot");
    this.clientsMax = clientsMax;
    this.replies = replies;
    this.readers = new SessionReaders(clientsMax);
    this.windows = new WindowReplies(clientsMax);
    this.slots = new U128Map(clientsMax);
    this.occupied = new Uint8Array(clientsMax);
    this.kept = new Uint8Array(clientsMax);
    this.sessions = new Float64Array(clientsMax);
    this.headers = new Uint32Array(clientsMax * headerWords);
    this.touched = new Uint8Array(clientsMax);
    this.missing = new Uint8Array(clientsMax);
  }

  get count(): number {
    return this.slots.count;
  }

  /** The slot of a client's session, or −1. */
  find(words: Uint32Array, clientAt: number): number {
    return this.slots.get(words, clientAt);
  }

  isOccupied(slot: number): boolean {
    return this.occupied[slot] === 1;
  }

  session(slot: number): number {
    return this.sessions[slot]!;
  }

  /** Word index in `headerWordsOf` of the latest reply's header. */
  headerAt(slot: number): number {
    return slot * headerWords;
  }

  get headerWordsOf(): Uint32Array {
    return this.headers;
  }

  /** Number of the session's latest executed request. */
  request(slot: number): number {
    return this.headers[slot * headerWords + replyHeader.word.request]!;
  }

  /** The latest reply has ended its window: the writes in flight behind it are skipped. */
  isStopped(slot: number): boolean {
    // `stops` is the only other field in the operation's word.
    return this.headers[slot * headerWords + replyHeader.word.operation]! >>> 8 !== 0;
  }

  /** Whether a write with this `previous` must not execute now. @param slot - −1 if its session has ended. */
  skips(slot: number, previous: number): boolean {
    if (previous === 0) return false;
    if (slot === -1 || this.request(slot) !== previous) return true;
    return this.isStopped(slot) || this.windows.isEmpty(slot);
  }

  release(slot: number): number {
    return this.headers[slot * headerWords + frame.word.release]!;
  }

  /** Op of the session's latest reply. */
  replyOp(slot: number): number {
    return u64ReadNumber(this.headers, slot * headerWords + replyHeader.word.op);
  }

  /** Bytes of the latest reply, header included. */
  replySize(slot: number): number {
    return this.headers[slot * headerWords + frame.word.size]!;
  }

  /** True when the latest reply is one that is kept whole. */
  replyStored(slot: number): boolean {
    return this.kept[slot] === 1;
  }

  /** The stored reply of this slot could not be read. */
  markReplyMissing(slot: number): void {
    assert(this.kept[slot] === 1, "a stored reply can be missing");
    assert(this.missing[slot] === 0, "found missing once");
    this.missing[slot] = 1;
    this.missingReplies += 1;
  }

  /** True when the latest reply should lie in `replies` and does not. */
  replyMissing(slot: number): boolean {
    return this.missing[slot] === 1;
  }

  /** The reply has arrived, or is no longer the latest. */
  private clearMissing(slot: number): void {
    this.missingReplies -= this.missing[slot]!;
    this.missing[slot] = 0;
  }

  /** For the table of a checkpoint that is being fetched: the state sync goes on without this reply. */
  forgoReply(slot: number): void {
    assert(this.missing[slot] === 1, "the reply was missing");
    this.kept[slot] = 0;
    this.clearMissing(slot);
  }

  /** A missing reply has come: the caller has compared its header, and checked its body. */
  takeReply(slot: number, bytes: Uint8Array): void {
    assert(this.missing[slot] === 1, "the reply was missing");
    this.replies.bytes.set(bytes.subarray(0, this.replySize(slot)), slot * replySlotSize);
    assert(this.storedReplyMatches(slot), "the reply is the one that the entry names");
    this.clearMissing(slot);
    this.unsaved.push(slot);
  }

  /** True when the header at the start of `words` is that of the latest reply. */
  headerMatches(slot: number, words: Uint32Array): boolean {
    const at = slot * headerWords;
    for (let word = 0; word < headerWords; word += 1) {
      if (words[word] !== this.headers[at + word]) return false;
    }
    return true;
  }

  touchedSinceSnapshot(slot: number): boolean {
    return this.touched[slot] === 1;
  }

  /**
   * Makes room for and adds the session of a `register` that executes as `op`. When the table is
   * full the session that has gone longest without executing a request makes way; among those
   * that share an op (a group) the one with the smallest session number.
   * @param ownedMax - From the prepare. An owner that has this many sessions loses its own oldest instead. 0: no limit.
   * @param victimsAt - Where `words` has the lists of register-limits.ts, which take precedence. −1: nowhere.
   * @returns Its slot. The caller then calls `setReply`.
   */
  register(words: Uint32Array, clientAt: number, op: number, ownedMax = 0, victimsAt = -1): number {
    assert(!u128IsZero(words, clientAt), "a client has an id");
    let slot = this.slots.get(words, clientAt);
    if (slot === -1) {
      if (ownedMax > 0 && this.countOwned(words, clientAt) >= ownedMax) {
        this.evictOldest(words, clientAt, this.namedVictim(words, victimsAt, true));
      } else if (this.slots.count === this.clientsMax) {
        this.evictOldest(null, 0, this.namedVictim(words, victimsAt, false));
      }
      slot = 0;
      while (this.occupied[slot] === 1) slot += 1;
      assert(slot < this.clientsMax, "eviction has freed a slot");
      this.occupied[slot] = 1;
      this.slots.set(words, clientAt, slot);
    }
    this.sessions[slot] = op;
    this.readers.reset(slot);
    this.debug?.(
      `session: ${op} begins for client ${clientText(words, clientAt)}; ${this.count} are open`,
    );
    return slot;
  }

  /** Sessions whose client has the same owner as this one. */
  private countOwned(words: Uint32Array, clientAt: number): number {
    let count = 0;
    for (let slot = 0; slot < this.clientsMax; slot += 1) {
      if (this.occupied[slot] === 1 && this.isOwned(slot, words, clientAt)) count += 1;
    }
    return count;
  }

  isOwned(slot: number, words: Uint32Array, clientAt: number): boolean {
    const own = slot * headerWords + replyHeader.word.client + clientOwnerWord;
    const other = clientAt + clientOwnerWord;
    return this.headers[own] === words[other] && this.headers[own + 1] === words[other + 1];
  }

  /** Whether the session in slot `a` has been idle for longer. It counts reads, so it is local to this replica. */
  isIdler(a: number, b: number): boolean {
    const { ops, ranks } = this.readers;
    // A read lies between two ops.
    const usedA = Math.max(this.replyOp(a), ops[a]! + 0.5);
    const usedB = Math.max(this.replyOp(b), ops[b]! + 0.5);
    if (usedA !== usedB) return usedA < usedB;
    return Number.isInteger(usedA) ? this.isOlder(a, b) : ranks[a]! < ranks[b]!;
  }

  /** The slot of the first listed session that still exists, and had no connection or has executed nothing since, or −1. */
  private namedVictim(words: Uint32Array, victimsAt: number, owned: boolean): number {
    if (victimsAt === -1) return -1;
    const first = victimsAt + (owned ? 2 * registerVictimsMax : 0);
    const absentEnd = first + 2 * words[victimsAt + victimsAbsentWord + (owned ? 1 : 0)]!;
    for (let at = first; at < first + 2 * registerVictimsMax && words[at] !== 0; at += 2) {
      for (let slot = 0; slot < this.clientsMax; slot += 1) {
        if (this.occupied[slot] === 0 || this.session(slot) >>> 0 !== words[at]) continue;
        if (at < absentEnd || this.replyOp(slot) >>> 0 === words[at + 1]) return slot;
      }
    }
    return -1;
  }

  /** @param owner - Holds a client id at `ownerAt`: choose among its owner's sessions. Null: among all. */
  private evictOldest(owner: Uint32Array | null, ownerAt: number, named: number): void {
    assert(owner !== null || this.count === this.clientsMax, "only a limit evicts");
    let oldest = named;
    for (let slot = 0; named === -1 && slot < this.clientsMax; slot += 1) {
      if (this.occupied[slot] === 0) continue;
      if (owner !== null && !this.isOwned(slot, owner, ownerAt)) continue;
      if (oldest === -1 || this.isOlder(slot, oldest)) oldest = slot;
    }
    this.debug?.(
      `session: ${this.sessions[oldest]} ends, because ${owner ? "its identity" : "the cluster"} has too many`,
    );
    assert(oldest !== -1, "at a limit there is an oldest session");
    const clientAt = oldest * headerWords + replyHeader.word.client;
    const deleted = this.slots.delete(this.headers, clientAt);
    assert(deleted, "the map holds every occupied slot");
    this.occupied[oldest] = 0;
    this.kept[oldest] = 0;
    this.windows.clear(oldest);
    this.clearMissing(oldest);
  }

  private isOlder(a: number, b: number): boolean {
    const opA = this.replyOp(a);
    const opB = this.replyOp(b);
    if (opA !== opB) return opA < opB;
    return this.sessions[a]! < this.sessions[b]!;
  }

  /**
   * Replaces the latest reply of a session.
   * @param message - The sealed reply; its header is copied, and with `keep` its body too.
   * @param keepFrom - From the prepare.
   */
  setReply(slot: number, message: IoBuffer, keep: boolean, keepFrom = 0): void {
    assert(this.occupied[slot] === 1, "the session exists");
    const size = message.words[frame.word.size]!;
    this.headers.set(message.words.subarray(0, headerWords), slot * headerWords);
    this.kept[slot] = keep ? 1 : 0;
    this.touched[slot] = 1;
    this.clearMissing(slot);
    if (keepFrom === 0) this.windows.clear(slot);
    else this.windows.dropBefore(slot, keepFrom);
    // Nothing follows a reply that stops, so it stays the latest until the client has it.
    if (keepFrom !== 0 && !this.isStopped(slot)) this.windows.append(slot, message.words);
    if (!keep) return;
    assert(size <= headerSize + replyBodyStoredMax, "a stored reply fits its slot");
    this.replies.bytes.set(message.bytes.subarray(0, size), slot * replySlotSize);
  }

  get snapshotWords(): number {
    return this.entriesEnd + this.windows.totalWords;
  }

  private get entriesEnd(): number {
    return prefixWords + this.clientsMax * entryWords;
  }

  /** Writes the table for the checkpoint and forgets which slots were touched. */
  snapshot(target: Uint32Array): void {
    assert(target.length >= this.snapshotWords, "the table fits its trailer");
    let windowAt = this.entriesEnd;
    target.fill(0, 0, windowAt);
    target[0] = this.clientsMax;
    for (let slot = 0; slot < this.clientsMax; slot += 1) {
      this.touched[slot] = 0;
      if (this.occupied[slot] === 0) continue;
      const at = prefixWords + slot * entryWords;
      const from = slot * headerWords;
      for (let word = 0; word < 4; word += 1) {
        target[at + word] = this.headers[from + replyHeader.word.client + word]!;
      }
      u64WriteNumber(target, at + 4, this.sessions[slot]!);
      target[at + 6] = entryOccupied | (this.kept[slot] === 1 ? entryReplyStored : 0);
      target.set(this.headers.subarray(from, from + headerWords), at + 8);
      const window = this.windows.of(slot);
      target[at + 7] = window.length;
      target.set(window, windowAt);
      windowAt += window.length;
    }
  }

  /**
   * Takes the table from a checkpoint; stored replies are loaded by the caller.
   * @returns false when the words are not such a table.
   */
  restore(source: Uint32Array, length: number): boolean {
    let windowAt = this.entriesEnd;
    if (length < windowAt || source[0] !== this.clientsMax) return false;
    this.slots.clear();
    this.occupied.fill(0);
    this.kept.fill(0);
    this.touched.fill(0);
    this.missing.fill(0);
    this.missingReplies = 0;
    for (let slot = 0; slot < this.clientsMax; slot += 1) {
      const at = prefixWords + slot * entryWords;
      const flags = source[at + 6]!;
      this.windows.clear(slot);
      if (flags === 0) continue;
      if ((flags & entryOccupied) === 0 || flags > (entryOccupied | entryReplyStored)) return false;
      const header = at + 8;
      for (let word = 0; word < 4; word += 1) {
        if (source[at + word] !== source[header + replyHeader.word.client + word]) return false;
      }
      if (this.slots.get(source, at) !== -1) return false;
      if (((source[header + 28]! >>> 16) & 0xff) !== Command.reply) return false;
      this.slots.set(source, at, slot);
      this.occupied[slot] = 1;
      this.kept[slot] = (flags & entryReplyStored) === 0 ? 0 : 1;
      this.sessions[slot] = u64ReadNumber(source, at + 4);
      this.headers.set(source.subarray(header, header + headerWords), slot * headerWords);
      const windowEnd = windowAt + source[at + 7]!;
      if (!this.windows.restore(slot, source.subarray(windowAt, windowEnd))) return false;
      windowAt = windowEnd;
    }
    return windowAt === length;
  }

  /** True when the message at `slot` of `replies` is the one that the entry's header names. */
  storedReplyMatches(slot: number): boolean {
    const at = (slot * replySlotSize) / 4;
    const header = slot * headerWords;
    for (let word = 0; word < headerWords; word += 1) {
      if (this.replies.words[at + word] !== this.headers[header + word]) return false;
    }
    return true;
  }

  /** Holds between events; see invariants.ts. */
  assertInvariants(): void {
    assert(this.count <= this.clientsMax, "sessions are bounded");
    assert(this.missingReplies >= 0, "a missing reply is found once");
    assert(this.missingReplies <= this.count, "every missing reply has a session");
  }
}
