/**
 * Fetches from peers the stored replies that this replica's file has lost. The replica keeps serving meanwhile. Until a
 * reply arrives, its client's retries get no answer from this replica, and the client retries again. A state sync waits
 * for its replies instead (reply-fetching.ts).
 *
 * A reply is accepted only if its whole header matches the one in the session table, which also fixes its body. A reply
 * that a newer one has replaced is no longer missing.
 *
 * Invariant: a replica denies a reply only if it has executed that op, and has looked in its file. Then the session
 * has moved on, or the reply is damaged. A replica that is behind may still produce it, and says nothing.
 */

import type { Message, MessagePool } from "../../bus/message-pool.ts";
import { assert } from "../../core/assert.ts";
import type { Counters } from "../../core/counters.ts";
import { headerSize, replySlotSize } from "../../core/limits.ts";
import type { Prng } from "../../core/prng.ts";
import { u64ReadNumber, u128Equal } from "../../core/u128.ts";
import { checkReply } from "../../wal/client-replies.ts";
import { Fault } from "../../wal/headers.ts";
import { frame, replyHeader } from "../../wire/header.ts";
import { getReplyHeader } from "../../wire/replica-headers.ts";
import { isNoReply, writeGetReply, writeNoReply } from "../../wire/replica-messages.ts";
import type { ReplicaBus } from "../replica-bus.ts";
import { choosePeer } from "./choose-peer.ts";
import { UnopenedReplies, type UnopenedRepliesOptions } from "./unopened-replies.ts";

/** Reply requests in flight. */
const asksMax = 4;

/** Ticks until an unanswered request is repeated: 500 ms. */
const expiryTicks = 50;

interface ReplyRepairOptions extends UnopenedRepliesOptions {
  readonly cluster: Uint32Array;
  /** Own index. */
  readonly replica: number;
  readonly replicaCount: number;
  /** With standbys. */
  readonly memberCount: number;
  readonly bus: ReplicaBus;
  readonly counters: Counters;
  readonly pool: MessagePool;
  readonly prng: Prng;
}

class Ask {
  /** Session slot, or −1. */
  slot = -1;
  peer = -1;
  untilTick = 0;
}

export class ReplyRepair {
  readonly counters: Counters["replyRepair"];
  readonly unopened: UnopenedReplies;
  private readonly options: ReplyRepairOptions;
  private readonly asks: Ask[] = [];
  private ticks = 0;
  /** Where the search for the next missing reply continues. */
  private nextSlot = 0;
  /** Set while a state sync waits for the missing replies. */
  private onFetched: (() => void) | null = null;
  /** The last op whose reply may be denied; 0 while the replica syncs, or is about to open. */
  executedOp = (): number => 0;

  constructor(options: ReplyRepairOptions) {
    this.options = options;
    this.counters = options.counters.replyRepair;
    this.unopened = new UnopenedReplies(options);
    for (let count = 0; count < asksMax; count += 1) this.asks.push(new Ask());
  }

  tick(): void {
    this.ticks += 1;
    const { sessions } = this.options;
    for (let index = 0; index < asksMax; index += 1) {
      const ask = this.asks[index]!;
      if (ask.slot === -1) continue;
      if (!sessions.replyMissing(ask.slot)) this.end(ask);
      else if (this.ticks >= ask.untilTick) this.send(ask);
    }
    this.fill();
  }

  /** For a state sync: calls `onFetched`, possibly synchronously, once every missing reply has arrived or was denied. */
  fetchAll(onFetched: () => void): void {
    assert(this.onFetched === null, "one state sync waits at a time");
    this.onFetched = onFetched;
    this.fill();
  }

  /** Requests missing replies that have no request in flight. */
  private fill(): void {
    const { sessions } = this.options;
    if (sessions.missingReplies === 0) {
      const { onFetched } = this;
      this.onFetched = null;
      onFetched?.();
      return;
    }
    for (let index = 0; index < asksMax; index += 1) {
      const ask = this.asks[index]!;
      if (ask.slot !== -1) continue;
      const slot = this.nextMissing();
      if (slot === -1) {
        assert(sessions.missingReplies < asksMax, "every missing reply has a request");
        return;
      }
      ask.slot = slot;
      this.send(ask);
    }
  }

  private nextMissing(): number {
    const { sessions } = this.options;
    for (let count = 0; count < sessions.clientsMax; count += 1) {
      const slot = this.nextSlot;
      this.nextSlot = (slot + 1) % sessions.clientsMax;
      if (!sessions.replyMissing(slot)) continue;
      if (!this.asks.some((ask) => ask.slot === slot)) return slot;
    }
    return -1;
  }

  private end(ask: Ask): void {
    assert(ask.slot !== -1, "a request ends once");
    ask.slot = -1;
    ask.peer = -1;
  }

  private send(ask: Ask): void {
    const { cluster, replica, replicaCount, sessions, pool, bus } = this.options;
    assert(sessions.replyMissing(ask.slot), "only a missing reply is requested");
    assert(sessions.replyStored(ask.slot), "only a stored reply can be missing");
    ask.peer = choosePeer(this.options, ask.peer);
    ask.untilTick = this.ticks + expiryTicks;
    const message = pool.get(headerSize);
    if (message === null) return;
    const headers = sessions.headerWordsOf;
    const at = sessions.headerAt(ask.slot);
    writeGetReply(
      message.bytes,
      message.words,
      cluster,
      0,
      replica,
      headers,
      at + frame.word.checksum,
      headers,
      at + replyHeader.word.client,
      sessions.replyOp(ask.slot),
    );
    let sent = false;
    for (let peer = 0; peer < replicaCount; peer += 1) {
      // A state sync asks all, because its checkpoint would be outdated after a few timeouts.
      const isAsked = this.onFetched === null ? peer === ask.peer : peer !== replica;
      if (isAsked && bus.sendToReplica(peer, message)) sent = true;
    }
    // If that peer is unreachable, try another on the next tick.
    if (!sent) ask.untilTick = this.ticks + 1;
    else this.counters.asked += 1;
    pool.unref(message);
  }

  /** A reply has arrived from a peer. Its frame is valid, but the rest is untrusted. */
  onReply(message: Message): void {
    const { sessions, cluster } = this.options;
    const slot = sessions.find(message.words, replyHeader.word.client);
    const isMissing = slot !== -1 && sessions.replyMissing(slot);
    if (isNoReply(message.bytes)) {
      if (isMissing) this.onDenied(slot, message.words);
      return;
    }
    const wanted =
      isMissing &&
      sessions.headerMatches(slot, message.words) &&
      checkReply(message, 0, cluster) === Fault.none;
    if (!wanted) {
      this.counters.refused += 1;
      return;
    }
    sessions.takeReply(slot, message.bytes);
    this.counters.received += 1;
    this.settle(slot);
  }

  /** Only a state sync gives up. An open replica keeps asking, because another peer may have the reply. */
  private onDenied(slot: number, words: Uint32Array): void {
    const { sessions } = this.options;
    if (this.onFetched === null) return;
    const at = sessions.headerAt(slot) + frame.word.checksum;
    if (!u128Equal(sessions.headerWordsOf, at, words, replyHeader.word.requestChecksum)) return;
    sessions.forgoReply(slot);
    this.settle(slot);
  }

  private settle(slot: number): void {
    const ask = this.asks.find((candidate) => candidate.slot === slot);
    if (ask !== undefined) this.end(ask);
    this.fill();
  }

  onGetReply(message: Message): void {
    const { sessions, replica, memberCount } = this.options;
    const { words } = message;
    const to = message.bytes[frame.at.replica]!;
    if (to >= memberCount || to === replica) return;
    const { client, op, replyChecksum } = getReplyHeader.word;
    const hasTable = sessions.count > 0;
    if (!hasTable && !this.unopened.isLoaded) return;
    const slot = hasTable ? sessions.find(words, client) : this.unopened.find(words, replyChecksum);
    if (slot !== -1 && this.holds(slot, words)) this.serve(to, slot);
    else if (u64ReadNumber(words, op) <= this.executedOp()) this.deny(to, words);
  }

  /** While this replica opens, its table may name a reply that it has not loaded. So this asks the slot itself. */
  private holds(slot: number, request: Uint32Array): boolean {
    const { cluster, sessions } = this.options;
    if (sessions.replyMissing(slot)) return false;
    const { replies } = sessions;
    const at = slot * replySlotSize;
    const wantedAt = getReplyHeader.word.replyChecksum;
    if (!u128Equal(replies.words, at / 4 + frame.word.checksum, request, wantedAt)) return false;
    return checkReply(replies, at, cluster) === Fault.none;
  }

  /** If no message is free, the peer's request times out instead. */
  private deny(to: number, request: Uint32Array): void {
    const { cluster, replica, pool, bus } = this.options;
    const denial = pool.get(headerSize);
    if (denial === null) return;
    writeNoReply(denial.bytes, denial.words, cluster, replica, request);
    bus.sendToReplica(to, denial);
    pool.unref(denial);
  }

  private serve(to: number, slot: number): void {
    const { sessions, pool, bus } = this.options;
    const from = slot * replySlotSize;
    const size = sessions.replies.words[from / 4 + frame.word.size]!;
    const reply = pool.get(size);
    if (reply === null) return;
    reply.bytes.set(sessions.replies.bytes.subarray(from, from + size), 0);
    if (bus.sendToReplica(to, reply)) this.counters.served += 1;
    pool.unref(reply);
  }

  /** Holds between events; see invariants.ts. */
  assertInvariants(): void {
    const { sessions, replica, replicaCount } = this.options;
    assert(this.nextSlot < sessions.clientsMax, "the search stays inside the session table");
    // Without missing replies, the next tick ends every request.
    if (sessions.missingReplies === 0) return;
    for (let index = 0; index < asksMax; index += 1) {
      const { slot, peer, untilTick } = this.asks[index]!;
      assert((slot === -1) === (peer === -1), "a request for a reply has a slot and a peer");
      assert(peer !== replica, "a reply is requested from another replica");
      assert(peer < replicaCount, "no reply is requested from a standby");
      assert(untilTick <= this.ticks + expiryTicks, "a request for a reply expires");
    }
  }
}
