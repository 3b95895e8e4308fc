/**
 * A client's session with a cluster: a session number assigned by the cluster, and one request in flight at a time. The
 * session resends the identical request until the reply arrives, so the request executes once however often it is sent.
 * Source: docs/protocol/wire.md §5.
 *
 * The session finds the primary from the views that replicas report. While a reply is late, it pings the replicas
 * several times a second and sends the request to a new primary immediately. Calls therefore resume soon after a
 * primary fails.
 *
 * A client may reach only followers, because it knows just one address or a load balancer chose for it. A follower
 * forwards requests and has the reply once it has executed the request itself, but sends the reply only when the client
 * retries. Replies name the primary and pongs name their sender. When no such sender is the primary, the session
 * retries much sooner.
 *
 * A follower or standby answers a marked read itself. Only the first copy of a read follows read-route.ts. A
 * standby may be left over from before a restore, so its evictions, refusals and pongs decide nothing for the session.
 *
 * A replica may reject a copy of a request. If all copies are rejected, the request's number is still unused,
 * and the next request takes it. Otherwise the number may be used at any later time, so the client id is given up.
 */

import { assert } from "../core/assert.ts";
import { copyWords } from "../core/copy-words.ts";
import { headerSize } from "../core/limits.ts";
import { ErrorCodes } from "../core/request-error.ts";
import { u64ReadNumber, u128Copy, u128Equal } from "../core/u128.ts";
import { isRead, Operation, registerBodySize } from "../protocol/operations.ts";
import { ownRelease, readableReleaseMin } from "../protocol/release.ts";
import { EvictionReason } from "../protocol/status.ts";
import { rejectionsMark } from "../wire/access-messages.ts";
import { RequestFields, writePingClient, writeRequest } from "../wire/build.ts";
import { clusterSizeQuestion } from "../wire/cluster-size.ts";
import { Command, evictionHeader, frame, replyHeader } from "../wire/header.ts";
import { readHereMark } from "../wire/read-index-message.ts";
import { warnOfAddressCount } from "./address-count.ts";
import { CopyAccount } from "./copies.ts";
import { allocateMemory, type Memory } from "./fields.ts";
import type { Link, LinkOwner, MakeLinks, Rejection } from "./link.ts";
import { type ClientPlatform, nodePlatform, type Timer } from "./platform.ts";
import { ReadRoute } from "./read-route.ts";
import { refusalOfAll } from "./refusals.ts";
import { whyEvicted, whyNoReply, whyNoSession } from "./trouble.ts";

/** Interval between checks for a late reply. Milliseconds. */
const tickMs = 50;
/** When a reply is this late, the session asks the replicas for their view. Milliseconds. */
const askAfterMs = 100;
/** Initial delay before a request is resent. It doubles each time, up to the maximum. Milliseconds. */
const retryAfterMs = 500;
const retryAfterMsMax = 8000;
/**
 * Retry delays while no link is known to reach the primary. Followers learn within 100 ms what they may execute, so the
 * first retry after that time finds the reply. The second retry follows sooner, to break the rhythm when the first came
 * just too early. Milliseconds.
 */
const relayedAfterMs = 100;
const relayedAgainAfterMs = 50;
/** Ping interval with a single replica: there is no view to learn, only whether it is alive. Milliseconds. */
const askAloneEveryMs = 1000;
/**
 * A link that stays silent this long despite constant pings is reconnected: a firewall has dropped its state, or the
 * remote machine has vanished. Milliseconds. The limit doubles up to the maximum while reconnecting does not help,
 * because a large request may take that long on a slow link.
 */
const silentMs = 10_000;
const silentMsMax = 80_000;
/** Milliseconds after the first connection until the session registers without waiting for silent replicas. */
const beginAfterMs = 100;
/** After a rejection, the time for the other copies to be answered or rejected. Milliseconds. */
const otherCopiesMs = 1000;
/** The time that a follower or standby has for a read before the primary gets it too. Milliseconds. */
const readerMs = 1000;
/** Request numbers within a session have 32 bits. */
const requestNumberMax = 0xffff_ffff;

/** A message whose body follows the space reserved for its header. */
interface Request {
  readonly memory: Memory;
  readonly operation: number;
  readonly bodySize: number;
  /** An owner may compute it while the previous request is in flight. */
  readonly bodyChecksum?: Uint8Array;
}

export interface SessionOwner {
  /** The owner only reads, so the session may state the release of an older server. */
  readonly readsOlderServers?: boolean;
  /** Requests may be sent. @param batchSizeLimit - Size of the largest body that the cluster accepts. */
  registered(batchSizeLimit: number): void;
  /** The reply to the request in flight. The callback may send the next one. `memory` is valid until it returns. */
  replied(memory: Memory, size: number): void;
  /**
   * The request in flight is not allowed, and is no longer in flight.
   * @param mayExecute - Another copy of it is unaccounted for. A new session follows, announced by `registered`.
   */
  rejected(rejection: Rejection, mayExecute: boolean): void;
  /** The cluster does not let this client in, so its calls should not wait. The session keeps trying. */
  refused(code: ErrorCodes, detail: string): void;
  /** A replica has answered a ping. `memory` is valid until it returns. */
  ponged?(memory: Memory): void;
  /**
   * The session has ended permanently.
   * @param isCurable - The cluster has only lost the session, and has nothing against the client or its request.
   */
  evicted(code: ErrorCodes, isCurable: boolean): void;
}

/** Reads should spare the primary. */
export interface FollowerReads {
  /** This many links, the last ones, lead to standbys. */
  readonly standbys: number;
}

export class Session implements LinkOwner {
  /** How often the current or last request was sent, and how long it took. */
  sends = 0;
  latencyMs = 0;
  /** See `LastReply`. Times are two words. */
  epoch = 0;
  readonly replyTime: Uint32Array = new Uint32Array(2);
  readonly sessionTime: Uint32Array = new Uint32Array(2);
  replyView = -1;
  /** To the replicas, and to them and the standbys. */
  private readonly links: readonly Link[];
  private readonly allLinks: readonly Link[];
  private readonly route: ReadRoute | null = null;
  /** The link that `route` chose for the request in flight. */
  private reader: Link | null = null;
  private readonly fields = new RequestFields();
  private readonly ping = allocateMemory(headerSize);
  private view = 0;
  /** Bit per replica that has answered, or could not be reached. */
  private heard = 0;
  private openedAtMs = 0;
  private inFlight: Request | null = null;
  /** A request that waits for a new session, because the old one ran out of request numbers. */
  private next: Request | null = null;
  private sentAtMs = 0;
  private retryAtMs = 0;
  private retryWaitMs = 0;
  /** The link for the next copy of the request, counted from the primary. */
  private linkOffset = 0;
  /** Bit per replica that was sent the request in flight over its current connection. */
  private copies = 0;
  private readonly account: CopyAccount;
  /** Requests that were rejected under the current request number. */
  private reuses = 0;
  /** `register` was rejected. It is sent again only for a new call. */
  private dormant = false;
  /**
   * Bit per replica that may yet refuse its TLS connection. It gets no request until it has answered a ping, so that
   * calls that fail by a refusal are known to have no effect.
   */
  private unproven = 0;
  private copiedAtMs = 0;
  private askedAtMs = 0;
  /** By link: index of the replica that it leads to; −1 until that replica has reported it. */
  private readonly replicas: number[];
  /** Index of the replica that took the last request; −1 when that was in an older view. */
  private primary = -1;
  /**
   * Per replica: the number of ticks it has owed an answer. This counts ticks, not time, because a blocked event loop
   * reads nothing.
   */
  private readonly silentTicks: number[];
  private patienceMs = silentMs;
  private timer: Timer | null = null;
  private closed = false;
  private held = false;

  constructor(
    makeLinks: MakeLinks,
    cluster: Uint32Array,
    private readonly owner: SessionOwner,
    private readonly platform: ClientPlatform = nodePlatform,
    followerReads?: FollowerReads,
  ) {
    const { fields } = this;
    u128Copy(fields.cluster, 0, cluster, 0);
    fields.release = ownRelease;
    this.makeClientId();
    const all = makeLinks(this, fields.cluster);
    this.allLinks = all;
    this.links = all.slice(0, all.length - (followerReads?.standbys ?? 0));
    this.account = new CopyAccount(all.length);
    this.silentTicks = all.map(() => 0);
    this.replicas = all.map(() => -1);
    if (followerReads !== undefined) {
      const standbys = all.slice(this.links.length);
      const ping = (link: Link): void => this.askForView(link);
      this.route = new ReadRoute(this.links, standbys, this.replicas, fields.client[1]!, ping);
    }
    for (const link of all) link.connect();
  }

  get established(): boolean {
    return this.fields.session !== 0;
  }

  /** Why there is no reply, as far as is known; for messages. */
  get trouble(): string {
    const { links, replicas } = this;
    const answers = ({ index, owesAnswer }: Link): boolean =>
      (this.heard & (1 << index)) !== 0 && !(owesAnswer && this.silentTicks[index]! > 0);
    if (this.closed) return whyEvicted(links);
    if (!this.established) return whyNoSession(links, answers);
    const primary = this.likelyPrimary;
    return whyNoReply(links, answers, ({ index }) => ![-1, primary].includes(replicas[index]!));
  }

  private get likelyPrimary(): number {
    return this.primary === -1 ? this.view % this.links.length : this.primary;
  }

  /** Whether an open link leads to the primary, so that replies arrive without a retry. */
  private get reachesPrimary(): boolean {
    const { primary, replicas } = this;
    return (
      primary !== -1 && this.links.some((link) => link.open && replicas[link.index] === primary)
    );
  }

  private isStandby({ index }: Link): boolean {
    return index >= this.links.length;
  }

  private get firstWaitMs(): number {
    return this.reachesPrimary ? retryAfterMs : relayedAgainAfterMs;
  }

  private makeClientId(): void {
    const { fields, ping } = this;
    this.platform.fillRandom(fields.client);
    fields.client[0] = fields.client[0]! | 1; // Never zero.
    // This ping asks for the view and the size of the cluster, and tells the replica how to reach this client.
    writePingClient(
      ping.bytes,
      ping.words,
      0,
      fields.client,
      fields.cluster,
      fields.release,
      clusterSizeQuestion,
      rejectionsMark,
      rejectionsMark,
    );
  }

  /**
   * Starts a new session under a new client id. Nothing is in flight, so nothing can execute twice. Request numbers
   * restart with the new session.
   */
  private renew(next: Request | null): void {
    this.next = next;
    this.fields.session = 0;
    this.fields.request = 0;
    this.fields.parent.fill(0);
    this.heard = 0;
    this.openedAtMs = 0;
    this.makeClientId();
    for (const link of this.allLinks) link.renew();
  }

  /** The request's memory must not change until the reply. */
  send(request: Request): void {
    assert(this.inFlight === null, "one request in flight");
    const { fields } = this;
    if (fields.request > requestNumberMax) {
      this.renew(request);
      return;
    }
    const { memory, operation, bodySize } = request;
    fields.view = this.view;
    fields.operation = operation;
    fields.bodySize = bodySize;
    fields.bodyChecksum = request.bodyChecksum;
    this.sentAtMs = this.platform.nowMs();
    const reads = isRead(operation);
    this.reader = reads ? (this.route?.choose(this.likelyPrimary, this.sentAtMs) ?? null) : null;
    const marked = this.reader !== null || (reads && !this.reachesPrimary);
    const latencyUs = Math.min(Math.round(this.latencyMs * 1000), 0xffff_ffff);
    // Requests that share a number differ in their checksums, so a rejection can never match a later one.
    fields.previousRequestLatencyUs = ((marked ? readHereMark : latencyUs) + this.reuses) >>> 0;
    writeRequest(memory.bytes, memory.words, 0, fields);
    this.inFlight = request;
    this.sends = 0;
    this.linkOffset = 0;
    this.copies = 0;
    this.account.reset();
    this.patienceMs = silentMs;
    this.retryWaitMs = this.firstWaitMs;
    if (this.reader === null) {
      this.sendCopy(this.sentAtMs);
    } else {
      this.sendOver(this.reader, request, this.sentAtMs);
      this.retryAtMs = this.sentAtMs + readerMs;
    }
    if (this.timer === null) this.watch();
  }

  /** Takes back the owner's request, unless a copy of it may have reached a replica. */
  withdraw(): boolean {
    if (this.next !== null) this.next = null;
    else if (this.account.unaccounted === 0) this.inFlight = null;
    else return false;
    return true;
  }

  pingAll(): void {
    for (const link of this.links) this.askForView(link);
  }

  /** A call waits for the session. */
  wake(): void {
    if (!this.dormant) return;
    this.dormant = false;
    this.begin(this.platform.nowMs());
  }

  /** Sets whether the session keeps the process alive. */
  hold(held: boolean): void {
    this.held = held;
    for (const link of this.allLinks) link.hold(held);
    if (held) this.timer?.ref();
    else this.timer?.unref();
  }

  close(): void {
    this.closed = true;
    if (this.timer !== null) this.platform.clearTimer(this.timer);
    for (const link of this.allLinks) link.close();
  }

  private watch(): void {
    this.timer = this.platform.setTimer(() => {
      this.timer = null;
      this.tick(this.platform.nowMs());
    }, tickMs);
    if (!this.held) this.timer.unref();
  }

  private tick(nowMs: number): void {
    if (this.inFlight === null) {
      if (this.fields.session === 0) this.begin(nowMs);
      return;
    }
    this.watch();
    if (this.account.rejection !== null) {
      this.account.ticks += 1;
      if (this.account.ticks * tickMs >= otherCopiesMs) this.endRejected();
      return;
    }
    for (const link of this.allLinks) this.dropIfSilent(link);
    // Round to the nearest tick: timers may fire a little early.
    if (nowMs >= this.retryAtMs - tickMs / 2) this.sendCopy(nowMs);
    if (nowMs - this.sentAtMs < askAfterMs) return;
    const asked = this.askedAtMs > this.copiedAtMs && nowMs - this.askedAtMs < askAloneEveryMs;
    if (this.links.length === 1 && asked) return;
    this.askedAtMs = nowMs;
    for (const link of this.links) this.askForView(link);
  }

  private dropIfSilent(link: Link): void {
    const ticks = link.open && link.owesAnswer ? this.silentTicks[link.index]! + 1 : 0;
    this.silentTicks[link.index] = ticks;
    if (ticks * tickMs < this.patienceMs) return;
    this.silentTicks[link.index] = 0;
    this.patienceMs = Math.min(2 * this.patienceMs, silentMsMax);
    link.drop("no longer answers");
  }

  private askForView(link: Link): void {
    if (link.open) link.send(this.ping.bytes);
  }

  /**
   * Sends the request to the primary first, then round-robin to the other replicas, which forward it. Skips a link
   * whose previous copy may not have fully arrived: copies of a large request would pile up on a stalled link.
   */
  private sendCopy(nowMs: number): void {
    const { links, inFlight } = this;
    assert(inFlight !== null, "something is in flight");
    if (this.account.rejection !== null) return;
    for (let tries = 0; tries < links.length; tries += 1) {
      const link = links[(this.view + this.linkOffset) % links.length]!;
      this.linkOffset += 1;
      const bit = 1 << link.index;
      if (!link.open || (link.owesAnswer && (this.copies & bit) !== 0)) continue;
      if ((this.unproven & bit) !== 0) {
        // A replica that is still opening drops pings.
        this.askForView(link);
        continue;
      }
      this.sendOver(link, inFlight, nowMs);
      if (!this.reachesPrimary) {
        // The pong shows that the copy has arrived, so that another one may follow.
        this.askForView(link);
        if (this.sends === 1) {
          this.retryAtMs = nowMs + relayedAfterMs;
          return;
        }
      }
      this.retryAtMs = nowMs + this.retryWaitMs;
      this.retryWaitMs = Math.min(2 * this.retryWaitMs, retryAfterMsMax);
      return;
    }
    // No link can take it now. The first link that opens gets the request.
    this.linkOffset = 0;
    this.retryAtMs = 0;
  }

  private sendOver(link: Link, { memory, bodySize }: Request, nowMs: number): void {
    this.copies |= 1 << link.index;
    this.account.sent(link.index);
    link.send(memory.bytes.subarray(0, headerSize + bodySize));
    this.sends += 1;
    this.copiedAtMs = nowMs;
  }

  /** Registers once every replica has reported its view or the wait is over. */
  private begin(nowMs: number): void {
    if (this.closed || this.dormant || this.inFlight !== null || this.established) return;
    if (!this.links.some(({ open }) => open)) return;
    const all = 2 ** this.allLinks.length - 1;
    if (this.heard !== all && nowMs - this.openedAtMs < beginAfterMs) {
      if (this.timer === null) this.watch();
      return;
    }
    const memory = allocateMemory(headerSize + registerBodySize);
    memory.bytes.fill(0);
    this.send({ memory, operation: Operation.register, bodySize: registerBodySize });
  }

  opened(link: Link): void {
    const nowMs = this.platform.nowMs();
    if (this.openedAtMs === 0) this.openedAtMs = nowMs;
    this.copies &= ~(1 << link.index);
    this.account.reconnected(link.index);
    this.replicas[link.index] = -1;
    if (link.secure) this.unproven |= 1 << link.index;
    this.askForView(link);
    if (this.inFlight === null) this.begin(nowMs);
    else if (!link.secure) this.resendOver(link, nowMs);
  }

  /** For a new connection: anything sent over the previous one is lost. */
  private resendOver({ index }: Link, nowMs: number): void {
    const primary = this.view % this.links.length;
    if (index >= this.links.length || (index !== primary && this.retryAtMs !== 0)) return;
    this.linkOffset = index + this.links.length - primary;
    this.retryWaitMs = this.firstWaitMs;
    this.sendCopy(nowMs);
  }

  lost(link: Link): void {
    if (link === this.reader && this.sends === 1) this.retryAtMs = 0;
    else if (this.tookOnlyCopy(link)) this.sendCopy(this.platform.nowMs());
    this.heard |= 1 << link.index;
    this.begin(this.platform.nowMs());
    const code = this.isStandby(link) ? null : refusalOfAll(this.links, link);
    if (code !== null) this.owner.refused(code, this.trouble);
  }

  /** A primary that stops has handed over, so another replica can answer at once. After a crash, it keeps the copy. */
  private tookOnlyCopy({ index }: Link): boolean {
    return this.inFlight !== null && this.links.length > 1 && this.copies === 1 << index;
  }

  rejected({ index }: Link, rejection: Rejection): void {
    const { inFlight, account } = this;
    if (inFlight === null) return;
    const { words } = inFlight.memory;
    if (!u128Equal(rejection.requestChecksum, 0, words, frame.word.checksum)) return;
    account.rejected(index, rejection);
    if (account.rejection !== null && account.unaccounted === 0) this.endRejected();
  }

  private endRejected(): void {
    const { inFlight } = this;
    const { rejection, unaccounted } = this.account;
    assert(inFlight !== null && rejection !== null, "the request in flight was rejected");
    this.inFlight = null;
    this.reuses += 1;
    this.dormant = inFlight.operation === Operation.register;
    if (unaccounted > 0) this.renew(this.next);
    if (this.dormant) this.owner.refused(ErrorCodes.ERR_FORBIDDEN, rejection.text);
    else this.owner.rejected(rejection, unaccounted > 0);
  }

  arrived(link: Link, memory: Memory, size: number): void {
    const { bytes, words } = memory;
    switch (bytes[frame.at.command]) {
      case Command.reply:
        this.replyArrived(link, memory, size);
        break;
      case Command.pongClient:
        this.pongArrived(link, memory);
        this.owner.ponged?.(memory);
        break;
      case Command.eviction:
        if (this.isStandby(link)) {
          const unanswered = this.inFlight !== null && link === this.reader && this.sends === 1;
          if (unanswered) this.sendCopy(this.platform.nowMs());
          break;
        }
        if (words[frame.word.view]! < this.view) break;
        if (!u128Equal(words, evictionHeader.word.client, this.fields.client, 0)) break;
        if (this.adoptRelease(memory)) break;
        this.evict(bytes[evictionHeader.at.reason]!);
        break;
      default: // Nothing else is for clients.
    }
  }

  private evict(reason: number): void {
    this.close();
    const isLost = reason === EvictionReason.noSession || reason === EvictionReason.sessionTooLow;
    // In answer to `register`, these reasons mean that the client is not let in.
    this.owner.evicted(codeOfEviction(reason), isLost && this.established);
  }

  /** An older server states its release in the eviction. The release only falls, so the attempts end. */
  private adoptRelease({ bytes, words }: Memory): boolean {
    if (this.established || !this.owner.readsOlderServers) return false;
    if (bytes[evictionHeader.at.reason] !== EvictionReason.clientReleaseTooHigh) return false;
    const release = words[frame.word.release]!;
    if (release < readableReleaseMin || release >= this.fields.release) return false;
    this.fields.release = release;
    this.inFlight = null;
    this.renew(this.next);
    return true;
  }

  private pongArrived(link: Link, { bytes, words }: Memory): void {
    const bit = 1 << link.index;
    const proves = (this.unproven & bit) !== 0;
    this.unproven &= ~bit;
    this.heard |= bit;
    this.replicas[link.index] = bytes[frame.at.replica]!;
    if (!this.isStandby(link)) {
      warnOfAddressCount(this.links, words);
      this.learnView(words[frame.word.view]!);
    }
    const nowMs = this.platform.nowMs();
    if (this.inFlight === null) this.begin(nowMs);
    else if (proves && (this.copies & bit) === 0) this.resendOver(link, nowMs);
  }

  private learnView(view: number): void {
    if (view <= this.view) return;
    this.view = view;
    this.primary = -1;
    if (this.inFlight === null) return;
    this.linkOffset = 0;
    this.retryWaitMs = this.firstWaitMs;
    this.sendCopy(this.platform.nowMs());
  }

  private replyArrived(link: Link, memory: Memory, size: number): void {
    const { inFlight, fields } = this;
    const { words, bytes } = memory;
    if (!u128Equal(words, replyHeader.word.client, fields.client, 0)) return;
    // The answer to a request that was sent twice may come twice.
    if (inFlight === null || words[replyHeader.word.request]! < fields.request) return;
    const matches =
      words[replyHeader.word.request] === fields.request &&
      words[frame.word.release] === fields.release &&
      bytes[replyHeader.at.operation] === inFlight.operation &&
      u128Equal(
        words,
        replyHeader.word.requestChecksum,
        inFlight.memory.words,
        frame.word.checksum,
      );
    if (!matches) {
      link.drop("sent a reply that does not belong to its request");
      return;
    }
    this.inFlight = null;
    if (this.reader !== null && link !== this.reader && this.sends > 1) {
      this.route?.avoid(this.reader, this.platform.nowMs());
    }
    this.latencyMs = this.platform.nowMs() - this.sentAtMs;
    this.view = Math.max(this.view, words[frame.word.view]!);
    this.primary = bytes[frame.at.replica]!;
    if (words[frame.word.view] !== this.replyView) this.epoch += 1;
    this.replyView = words[frame.word.view]!;
    copyWords(this.replyTime, 0, words, replyHeader.word.timestamp, 2);
    if (!isRead(inFlight.operation)) this.sessionTime.set(this.replyTime);
    u128Copy(fields.parent, 0, words, replyHeader.word.context);
    fields.request += 1;
    this.reuses = 0;
    if (inFlight.operation === Operation.register) {
      fields.session = u64ReadNumber(words, replyHeader.word.commit);
      const { next } = this;
      this.next = null;
      if (next === null) this.owner.registered(words[headerSize / 4]!);
      else this.send(next);
    } else {
      this.owner.replied(memory, size);
    }
  }
}

function codeOfEviction(reason: number): ErrorCodes {
  if (reason === EvictionReason.clientReleaseTooLow) return ErrorCodes.ERR_CLIENT_RELEASE_TOO_LOW;
  if (reason === EvictionReason.clientReleaseTooHigh) return ErrorCodes.ERR_CLIENT_RELEASE_TOO_HIGH;
  return ErrorCodes.ERR_CLIENT_EVICTED;
}
