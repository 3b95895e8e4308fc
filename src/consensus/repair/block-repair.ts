/**
 * Fetches from peers what this replica's file has lost or never had, and serves what they lack: grid blocks, which are
 * byte-identical on all replicas, and stored replies (reply-repair.ts). It runs as soon as the replica is composed,
 * even while it opens: that is when a replica that moved to another checkpoint finds all blocks missing.
 *
 *             want              ask (≤ 4 per message)          block arrives, storage takes it
 *   (none) ─────────▶ waiting ─────────────────────▶ asked ─────────────────────────▶ (none)
 *                        ▲                             │
 *                        └── no answer in time, a wrong one, or "not here": another peer
 *
 * A block is *denied* once every reachable peer has reported that it lacks it. The cluster may have moved to a newer
 * checkpoint and reused the address. Requests for it continue, as after a timeout: a peer may have lagged or lied, and
 * other peers may come back. A silent peer counts as reachable, so a block is *refused* once any peer has reported that.
 *
 * Peers are not trusted: an unrequested block is dropped, and the storage accepts only the block that the reference
 * names.
 *
 * One *window* of blocks arrives per round trip, so a distant peer needs a large one. But on a slow link, a large window
 * only makes a queue, in which heartbeats wait and requests expire. So the window grows with each prompt answer, and
 * shrinks with each late one. A missing answer makes it small for a while, because that peer or the link is overloaded.
 *
 * A peer with a slow disk would hold up every window. After a whole window of its answers is missing, it is only asked
 * second, until requests have stopped expiring for a while.
 *
 * Bounds: the storage wants at most `repairsMax` blocks, and all of them may be in flight.
 *
 * A block that is late is requested from another peer too, so a state sync can waste half of a very slow link.
 */

import type { Message, MessagePool } from "../../bus/message-pool.ts";
import { assert } from "../../core/assert.ts";
import type { Counters } from "../../core/counters.ts";
import { headerSize } from "../../core/limits.ts";
import type { LogDebug, LogProblem } from "../../core/log.ts";
import type { Prng } from "../../core/prng.ts";
import { u64ReadNumber, u128Equal } from "../../core/u128.ts";
import type { IoBuffer } from "../../io/io.ts";
import type { StorageEngine } from "../../storage/engine.ts";
import { repairsMax, repairsMin } from "../../storage/grid/repair-queue.ts";
import type { BlockRepairer, DamagedBlock } from "../../storage/options.ts";
import { Command, frame } from "../../wire/header.ts";
import {
  blockHeader,
  blockMessageSize,
  blockRequest,
  blockRequestsMax,
  getBlocksSizeMax,
} from "../../wire/replica-headers.ts";
import { blockRequestAt, writeBlockRequest, writeGetBlocks } from "../../wire/replica-messages.ts";
import type { ClientSessions } from "../clients/client-sessions.ts";
import type { ReplicaBus } from "../replica-bus.ts";
import { BlockServing } from "./block-serving.ts";
import { choosePeer } from "./choose-peer.ts";
import { ReplyRepair } from "./reply-repair.ts";
import type { UnopenedRepliesOptions } from "./unopened-replies.ts";

/** Ticks until an unanswered block request is repeated: 500 ms. */
const expiryTicks = 50;
/** A prompt answer takes at most this many ticks: 100 ms. */
const promptTicks = 10;
/** Ticks for which the window stays small after a request has expired: 5 s. */
const cautiousTicks = 500;

/** The log names at most `namedMax` damaged blocks, until repair has been idle for `quietTicks`: 1 s. */
const namedMax = 4;
const quietTicks = 100;

/** Ticks between progress lines during a checkpoint fetch: 5 s. */
const fetchLogTicks = 500;

/** Ticks without a received block until the replica logs a warning: 30 s. */
const stuckLogTicks = 3000;

interface BlockRepairOptions {
  readonly cluster: Uint32Array;
  /** Own index. */
  readonly replica: number;
  readonly replicaCount: number;
  /** With standbys. */
  readonly memberCount: number;
  readonly bus: ReplicaBus;
  readonly counters: Counters;
  readonly storage: StorageEngine;
  readonly sessions: ClientSessions;
  readonly replies: UnopenedRepliesOptions["replies"];
  /** For small messages. */
  readonly pool: MessagePool;
  /** For the messages that blocks are sent in. */
  readonly allocate: (sizeBytes: number) => IoBuffer;
  /** Chooses peers. */
  readonly prng: Prng;
  readonly log: (text: string) => void;
  /** Reports damage. */
  readonly warn: LogProblem;
  readonly debug?: LogDebug;
}

const State = { free: 0, waiting: 1, asked: 2 } as const;

class Wanted {
  state: number = State.free;
  address = 0;
  readonly checksum = new Uint32Array(4);
  /** The peer asked last, or −1. */
  peer = -1;
  /** Bit i: replica i has denied the block or sent a wrong one in this round of requests. */
  deniedBy = 0;
  /** Every reachable peer has denied the block. */
  denied = false;
  /** Some peer has, in any round. */
  refused = false;
  /** It should have been in the file: no checkpoint fetch asked for it. */
  damaged = false;
  wantedTick = 0;
  askedTick = 0;
  name = "";
}

export class BlockRepair implements BlockRepairer {
  /** Stored replies that are missing here. */
  readonly replies: ReplyRepair;
  readonly counters: Counters["blockRepair"];
  window = repairsMin;
  private cautiousUntilTick = 0;
  /** The peer whose request has expired last, and how many of its requests did in a row. */
  private latePeer = -1;
  private lateCount = 0;
  private readonly options: BlockRepairOptions;
  private readonly wanted: Wanted[] = [];
  /** Not free, and of those: not asked for yet. */
  private wantedCount = 0;
  private waitingCount = 0;
  private deniedCount = 0;
  private ticks = 0;
  /** When a block was taken last, or the first one was wanted. */
  private progressTick = 0;
  /** Blocks received, and damaged blocks reported, since the last quiet period. */
  private taken = 0;
  private named = 0;
  /** A state sync is fetching a checkpoint, so missing blocks do not indicate damage. */
  private fetching = false;
  private ticksFetching = 0;
  /** By replica index. Null until that peer requests a block, because each entry allocates its own memory. */
  private readonly serving: (BlockServing | null)[];
  private readonly batch: Wanted[] = [];
  /** Called when a block was sent to another member. */
  onServed: (peer: number) => void = () => {};

  constructor(options: BlockRepairOptions) {
    assert(options.replicaCount > 1, "there are others");
    this.options = options;
    this.counters = options.counters.blockRepair;
    for (let index = 0; index < repairsMax; index += 1) this.wanted.push(new Wanted());
    this.serving = Array.from({ length: options.memberCount }, () => null);
    this.replies = new ReplyRepair(options);
  }

  /** Ticks for which a block has been wanted and none has come; 0 while nothing is wanted. */
  get stuckTicks(): number {
    return this.wantedCount === 0 ? 0 : this.ticks - this.progressTick;
  }

  get blocksWanted(): number {
    return this.wantedCount;
  }

  /** Damaged blocks that no peer has supplied yet. */
  get blocksDamaged(): number {
    return this.wanted.filter(({ state, damaged }) => state !== State.free && damaged).length;
  }

  /** Some wanted block is no part of the checkpoint that was frozen last, nor of any later one. */
  get wantsReleased(): boolean {
    const { freeSet } = this.options.storage.grid;
    return this.wanted.some(
      ({ state, address }) => state !== State.free && freeSet.isReleased(address),
    );
  }

  /** Every reachable peer has denied some wanted block. */
  get isDenied(): boolean {
    return this.deniedCount > 0;
  }

  /** Some peer has reported that it lacks some wanted block. */
  get isRefused(): boolean {
    return this.wanted.some(({ state, refused }) => state !== State.free && refused);
  }

  /** The replica has moved to a checkpoint, of which its file may have nothing: until `endFetch`. */
  beginFetch(): void {
    assert(!this.fetching, "one checkpoint fetch runs at a time");
    this.fetching = true;
  }

  endFetch(): void {
    this.fetching = false;
    if (this.taken > 0) this.logTaken();
  }

  // ── What the storage wants ───────────────────────────────────────────────────────────────────

  want(block: DamagedBlock): void {
    const wanted = this.wanted.find((candidate) => candidate.state === State.free);
    assert(wanted !== undefined, "no more are wanted than storage may want");
    if (this.wantedCount === 0) this.progressTick = this.ticks;
    this.wantedCount += 1;
    this.waitingCount += 1;
    wanted.state = State.waiting;
    wanted.address = block.address;
    wanted.checksum.set(block.checksum);
    wanted.wantedTick = this.ticks;
    wanted.peer = -1;
    wanted.deniedBy = 0;
    wanted.denied = false;
    wanted.refused = false;
    wanted.name = block.name;
    wanted.damaged = !this.fetching;
    if (wanted.damaged) this.reportDamage(block);
    this.ask(false);
  }

  private reportDamage(block: DamagedBlock): void {
    this.counters.damaged += 1;
    this.named += 1;
    const { warn } = this.options;
    if (this.named <= namedMax) {
      warn(`${block.name}: ${block.reason}; requesting it from another replica`, "block_damaged");
    } else if (this.named === namedMax + 1) {
      warn("more blocks are damaged; requesting them from other replicas", "block_damaged");
    }
  }

  forget(address: number): void {
    const wanted = this.find(address);
    assert(wanted !== null, "what is forgotten was wanted");
    this.release(wanted);
  }

  private find(address: number): Wanted | null {
    for (let index = 0; index < repairsMax; index += 1) {
      const wanted = this.wanted[index]!;
      if (wanted.state !== State.free && wanted.address === address) return wanted;
    }
    return null;
  }

  private release(wanted: Wanted): void {
    assert(wanted.state !== State.free, "a wanted block is released once");
    if (wanted.state === State.waiting) this.waitingCount -= 1;
    if (wanted.denied) this.deniedCount -= 1;
    wanted.state = State.free;
    this.wantedCount -= 1;
  }

  private get takenText(): string {
    return `${this.taken === 1 ? "1 block" : `${this.taken} blocks`} came from other replicas`;
  }

  private logTaken(): void {
    this.options.log(this.takenText);
    this.taken = 0;
    this.named = 0;
  }

  private putBack(wanted: Wanted): void {
    assert(wanted.state === State.asked, "only a requested block is requested again");
    wanted.state = State.waiting;
    this.waitingCount += 1;
  }

  // ── Asking ───────────────────────────────────────────────────────────────────────────────────

  /** @param all - Send a partial batch even while other requests are in flight. */
  private ask(all: boolean): void {
    while (this.waitingCount > 0) {
      const idle = this.waitingCount === this.wantedCount;
      if (!all && !idle && this.waitingCount < blockRequestsMax) return;
      this.collect();
      if (!this.send()) return;
    }
  }

  /** Blocks that the same peers may be asked for. */
  private collect(): void {
    this.batch.length = 0;
    for (let index = 0; index < repairsMax; index += 1) {
      const wanted = this.wanted[index]!;
      if (wanted.state !== State.waiting) continue;
      if (this.batch.length > 0 && wanted.deniedBy !== this.batch[0]!.deniedBy) continue;
      this.batch.push(wanted);
      if (this.batch.length === blockRequestsMax) return;
    }
  }

  /** Requests the batch from a peer. Returns false if no peer can be asked now. */
  private send(): boolean {
    const { cluster, replica, replicaCount, pool, bus } = this.options;
    assert(this.batch.length > 0, "the waiting count matches the table");
    assert(this.batch.length <= blockRequestsMax, "the batch fits one message");
    const message = pool.get(getBlocksSizeMax);
    if (message === null) return false;
    const { words, bytes } = message;
    for (let index = 0; index < this.batch.length; index += 1) {
      const wanted = this.batch[index]!;
      writeBlockRequest(words, index, wanted.checksum, 0, wanted.address);
    }
    writeGetBlocks(bytes, words, cluster, 0, replica, this.batch.length);
    const { peer: last, deniedBy } = this.batch[0]!;
    const isShunned = this.lateCount >= repairsMin && this.ticks < this.cautiousUntilTick;
    let peer = choosePeer(this.options, last === -1 && isShunned ? this.latePeer : last);
    let sent = false;
    for (let tries = 0; tries < replicaCount && !sent; tries += 1) {
      const helps = peer !== replica && (deniedBy & (1 << peer)) === 0;
      if (helps) sent = bus.sendToReplica(peer, message);
      if (!sent) peer = (peer + 1) % replicaCount;
    }
    pool.unref(message);
    if (!sent && deniedBy === 0) return false;
    if (!sent) peer = -1;
    else this.options.debug?.(`repair: asking replica ${peer} for blocks (${this.batch.length})`);
    for (let index = 0; index < this.batch.length; index += 1) {
      const wanted = this.batch[index]!;
      assert(wanted.state === State.waiting, "a block is requested from one peer at a time");
      wanted.state = State.asked;
      wanted.peer = peer;
      wanted.askedTick = this.ticks;
      if (!sent) this.giveTime(wanted);
    }
    this.waitingCount -= this.batch.length;
    if (sent) this.counters.asked += this.batch.length;
    return true;
  }

  /** No reachable peer has the block. All are asked again after the request timeout. */
  private giveTime(wanted: Wanted): void {
    wanted.deniedBy = 0;
    if (wanted.denied) return;
    wanted.denied = true;
    this.deniedCount += 1;
  }

  /** @returns false when the message is not about blocks or stored replies. */
  onMessage(message: Message): boolean {
    switch (message.bytes[frame.at.command]) {
      case Command.getBlocks:
        this.onGetBlocks(message);
        return true;
      case Command.block:
        this.onBlock(message);
        return true;
      case Command.getReply:
        this.replies.onGetReply(message);
        return true;
      case Command.reply:
        this.replies.onReply(message);
        return true;
      default:
        return false;
    }
  }

  /** A block has arrived. Its header is valid, but its content is untrusted. */
  onBlock(message: Message): void {
    const { words } = message;
    const address = u64ReadNumber(words, blockHeader.word.address);
    const wanted = this.find(address);
    const asked =
      wanted !== null && u128Equal(words, blockHeader.word.blockChecksum, wanted.checksum, 0);
    if (!asked) {
      // Late, duplicated or never requested.
      this.counters.unasked += 1;
      return;
    }
    if (words[frame.word.size] !== blockMessageSize) {
      this.onNoBlock(wanted, message.bytes[frame.at.replica]!);
      return;
    }
    if (this.options.storage.offerBlock(address, message.buffer, headerSize / 4)) {
      this.counters.received += 1;
      if (wanted.damaged) this.counters.repaired += 1;
      this.progressTick = this.ticks;
      this.taken += 1;
      this.resizeWindow(this.ticks - wanted.wantedTick <= promptTicks ? 1 : -1);
      this.release(wanted);
    } else {
      this.counters.wrong += 1;
      const from = message.bytes[frame.at.replica]!;
      if (wanted.state === State.asked && wanted.peer === from) {
        wanted.deniedBy |= 1 << from;
        this.putBack(wanted);
      }
    }
    this.ask(false);
  }

  private resizeWindow(blocks: number): void {
    if (this.ticks < this.cautiousUntilTick) return;
    this.window = Math.max(repairsMin, Math.min(repairsMax, this.window + blocks));
  }

  /** The peer that was asked lacks the block: asks another peer at once. */
  private onNoBlock(wanted: Wanted, from: number): void {
    if (wanted.state !== State.asked || wanted.peer !== from) return;
    this.counters.denied += 1;
    wanted.refused = true;
    wanted.deniedBy |= 1 << from;
    this.putBack(wanted);
    this.ask(true);
  }

  /** Every 10 ms, from the composition on. */
  tick(): void {
    this.ticks += 1;
    this.replies.tick();
    for (const serving of this.serving) serving?.tick();
    if (this.fetching) this.logFetching();
    if (this.wantedCount === 0) {
      const quiet = this.ticks - this.progressTick >= quietTicks;
      if (this.taken > 0 && quiet && !this.fetching) this.logTaken();
      return;
    }
    for (let index = 0; index < repairsMax; index += 1) {
      const wanted = this.wanted[index]!;
      if (wanted.state !== State.asked || this.ticks - wanted.askedTick < expiryTicks) continue;
      this.counters.expired += 1;
      this.lateCount = wanted.peer === this.latePeer ? this.lateCount + 1 : 1;
      this.latePeer = wanted.peer;
      this.window = repairsMin;
      this.cautiousUntilTick = this.ticks + cautiousTicks;
      // Peers that denied the block earlier may have it by now.
      wanted.deniedBy = 0;
      this.putBack(wanted);
    }
    this.ask(true);
    if (this.stuckTicks > 0 && this.stuckTicks % stuckLogTicks === 0) this.logStuck();
  }

  private logFetching(): void {
    this.ticksFetching += 1;
    const due = this.ticksFetching % fetchLogTicks === 0;
    // A fetch that waits, as for disk space, must not bury the line that says why.
    const advances = this.ticks - this.progressTick <= fetchLogTicks;
    if (due && advances && this.taken > 0) this.options.log(`${this.takenText} so far`);
  }

  private logStuck(): void {
    const wanted = this.wanted.find((candidate) => candidate.state !== State.free);
    assert(wanted !== undefined, "something is wanted");
    const others = this.wantedCount - 1;
    this.options.warn(
      `no other replica has sent ${wanted.name}${others > 0 ? ` and ${others} more` : ""} so far; ` +
        "still trying",
      "repair_waiting",
    );
  }

  // ── Answering ────────────────────────────────────────────────────────────────────────────────

  onGetBlocks(message: Message): void {
    const { words } = message;
    const peer = message.bytes[frame.at.replica]!;
    if (peer >= this.serving.length || peer === this.options.replica) return;
    this.serving[peer] ??= new BlockServing(this.options, peer, () => this.onServed(peer));
    const serving = this.serving[peer];
    const count = (words[frame.word.size]! - headerSize) / blockRequest.size;
    assert(count <= blockRequestsMax, "the header's rules were checked");
    for (let index = 0; index < count; index += 1) {
      const at = blockRequestAt(index);
      const address = u64ReadNumber(words, at + blockRequest.word.address);
      serving.request(words, at + blockRequest.word.checksum, address);
    }
  }

  /** Holds between events; see invariants.ts. */
  assertInvariants(): void {
    assert(this.waitingCount >= 0, "a block stops waiting once");
    assert(this.waitingCount <= this.wantedCount, "every waiting block is wanted");
    assert(this.deniedCount <= this.wantedCount, "every denied block is wanted");
    assert(this.wantedCount <= repairsMax, "wanted blocks are bounded");
    this.replies.assertInvariants();
    for (let peer = 0; peer < this.serving.length; peer += 1)
      this.serving[peer]?.assertInvariants();
  }
}
