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
 *
 * While replicas say that their disks are full, one read at a time may pass the write in flight
 * (docs/protocol/wire.md §7.5). The write keeps its bytes and its retries, because an earlier copy may still execute. The
 * read has the same parent and a higher number, so it is answered only until the write executes, and ends with it.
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
import { isDiskNotice } from "../wire/disk-notice.ts";
import { Command, evictionHeader, frame, replyHeader } from "../wire/header.ts";
import { readHereMark } from "../wire/read-index-message.ts";
import { warnOfAddressCount } from "./address-count.ts";
import { DiskNotices } from "./disk-notices.ts";
import { allocateMemory, type Memory } from "./fields.ts";
import { Flight, type Request } from "./flight.ts";
import type { Link, LinkOwner, MakeLinks, Rejection } from "./link.ts";
import { type ClientPlatform, nodePlatform, type Timer } from "./platform.ts";
import { ReadRoute } from "./read-route.ts";
import { refusalOfAll } from "./refusals.ts";
import { whyDisksFull, whyEvicted, whyNoReply, whyNoSession } from "./trouble.ts";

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

export interface SessionOwner {
  /** The owner only reads, so the session may state the release of an older server. */
  readonly readsOlderServers?: boolean;
  /** Requests may be sent. @param batchSizeLimit - Size of the largest body that the cluster accepts. */
  registered(batchSizeLimit: number): void;
  /**
   * The reply to a request. The callback may send the next one. `memory` is valid until it returns.
   * @param passed - It is the read beside a write. Otherwise such a read is no longer in flight either.
   */
  replied(memory: Memory, size: number, passed: boolean): void;
  /**
   * The request in flight is not allowed, and is no longer in flight.
   * @param mayExecute - Another copy of it is unaccounted for. A new session follows, announced by `registered`.
   * @param passed - As in `replied`.
   */
  rejected(rejection: Rejection, mayExecute: boolean, passed: boolean): void;
  /** `letsReadPass` holds. */
  readMayPass?(): void;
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
  /** How often the last answered request was sent, and how long it took. */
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
  private readonly fields = new RequestFields();
  private readonly ping = allocateMemory(headerSize);
  private view = 0;
  /** Bit per replica that has answered, or could not be reached. */
  private heard = 0;
  private openedAtMs = 0;
  /** Its number is `fields.request`. */
  private inFlight: Flight | null = null;
  /** The read beside the write in flight, and how many reads have had numbers above that write's. */
  private passing: Flight | null = null;
  private passed = 0;
  private readonly notices = new DiskNotices();
  /** A request that waits for a new session, because the old one ran out of request numbers. */
  private next: Request | null = null;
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

  /** Whether the request in flight waits for disk space. A follower knows only its own disk, so the primary decides. */
  get disksAreFull(): boolean {
    const { notices, replicas } = this;
    if (!notices.any || this.inFlight === null || this.closed) return false;
    const primary = this.likelyPrimary;
    const link = this.links.find(({ index, open }) => open && replicas[index] === primary);
    return link === undefined || notices.has(link);
  }

  /** Whether a read may be sent now, although a request is in flight. */
  get letsReadPass(): boolean {
    const { inFlight } = this;
    if (inFlight === null || this.passing !== null || !this.disksAreFull) return false;
    const writes = this.established && !isRead(inFlight.request.operation);
    return writes && this.notices.readsSkipLog && inFlight.number + this.passed < requestNumberMax;
  }

  /** The write comes first. */
  private get flights(): readonly Flight[] {
    return [this.inFlight, this.passing].filter((flight) => flight !== null);
  }

  /** Why there is no reply, as far as is known; for messages. */
  get trouble(): string {
    const { links, replicas } = this;
    const answers = ({ index, owesAnswer }: Link): boolean =>
      (this.heard & (1 << index)) !== 0 && !(owesAnswer && this.silentTicks[index]! > 0);
    if (this.closed) return whyEvicted(links);
    if (this.disksAreFull) return whyDisksFull(links, answers, this.established);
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

  /**
   * The request's memory must not change until the reply. It is the only one in flight, or a read while
   * `letsReadPass`.
   */
  send(request: Request): void {
    const { fields } = this;
    if (this.inFlight !== null) {
      assert(this.letsReadPass && isRead(request.operation), "only a read passes a write");
      this.passed += 1;
      this.passing = this.seal(request, fields.request + this.passed);
      this.launch(this.passing);
    } else if (fields.request > requestNumberMax) {
      this.renew(request);
    } else {
      this.notices.reset();
      this.inFlight = this.seal(request, fields.request);
      this.launch(this.inFlight);
    }
  }

  private seal(request: Request, number: number): Flight {
    const { fields } = this;
    const { memory, operation, bodySize } = request;
    fields.view = this.view;
    fields.operation = operation;
    fields.bodySize = bodySize;
    fields.bodyChecksum = request.bodyChecksum;
    const nowMs = this.platform.nowMs();
    const reads = isRead(operation);
    const reader = reads ? (this.route?.choose(this.likelyPrimary, nowMs) ?? null) : null;
    const marked = reader !== null || (reads && !this.reachesPrimary);
    const latencyUs = Math.min(Math.round(this.latencyMs * 1000), 0xffff_ffff);
    // Requests that share a number differ in their checksums, so a rejection can never match a later one.
    fields.previousRequestLatencyUs = ((marked ? readHereMark : latencyUs) + this.reuses) >>> 0;
    const first = fields.request;
    fields.request = number;
    writeRequest(memory.bytes, memory.words, 0, fields);
    fields.request = first;
    return new Flight(request, number, nowMs, reader, this.allLinks.length);
  }

  private launch(flight: Flight): void {
    const { reader, sentAtMs } = flight;
    this.patienceMs = silentMs;
    flight.retryWaitMs = this.firstWaitMs;
    if (reader === null) {
      this.sendCopy(flight, sentAtMs);
    } else {
      this.sendOver(reader, flight, sentAtMs);
      flight.retryAtMs = sentAtMs + readerMs;
    }
    if (this.timer === null) this.watch();
  }

  /**
   * Ends the request in flight, and with it the read beside it.
   * @param usedNumber - Otherwise the next request takes it, unless reads have passed: a replica drops a read that is
   * numbered below an earlier one.
   */
  private land(usedNumber: boolean): void {
    if (usedNumber || this.passed > 0) this.fields.request += 1 + this.passed;
    this.inFlight = null;
    this.passing = null;
    this.passed = 0;
  }

  /**
   * Takes back the owner's request, unless a copy of it may have reached a replica. A passing read is taken back
   * anyway.
   */
  withdraw(): boolean {
    this.passing = null;
    if (this.next !== null) this.next = null;
    else if ((this.inFlight?.account.unaccounted ?? 0) === 0) this.land(false);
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
    const { inFlight } = this;
    if (inFlight === null) {
      if (this.fields.session === 0) this.begin(nowMs);
      return;
    }
    this.watch();
    if (this.waitsForRejections(inFlight)) return;
    for (const link of this.allLinks) this.dropIfSilent(link);
    // Round to the nearest tick: timers may fire a little early.
    const dueMs = nowMs + tickMs / 2;
    const { passing } = this;
    if (passing !== null && !this.waitsForRejections(passing) && dueMs >= passing.retryAtMs) {
      // The write may have executed, and then only its reply lets the session read again.
      if (this.sendCopy(passing, nowMs)) inFlight.retryAtMs = 0;
    }
    if (dueMs >= inFlight.retryAtMs) this.sendCopy(inFlight, nowMs);
    if (nowMs - inFlight.sentAtMs < askAfterMs) return;
    const asked = this.askedAtMs > this.copiedAtMs && nowMs - this.askedAtMs < askAloneEveryMs;
    if (this.links.length === 1 && asked) return;
    this.askedAtMs = nowMs;
    for (const link of this.links) this.askForView(link);
  }

  /** Once per tick: whether a copy was rejected. The other copies then have a limited time. */
  private waitsForRejections(flight: Flight): boolean {
    const { account } = flight;
    if (account.rejection === null) return false;
    account.ticks += 1;
    if (account.ticks * tickMs >= otherCopiesMs) this.endRejected(flight);
    return true;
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
   * @returns Whether a copy was sent.
   */
  private sendCopy(flight: Flight, nowMs: number): boolean {
    const { links } = this;
    if (flight.account.rejection !== null) return false;
    for (let tries = 0; tries < links.length; tries += 1) {
      const link = links[(this.view + flight.linkOffset) % links.length]!;
      flight.linkOffset += 1;
      const bit = 1 << link.index;
      if (!link.open || (link.owesAnswer && (flight.copies & bit) !== 0)) continue;
      if ((this.unproven & bit) !== 0) {
        // A replica that is still opening drops pings.
        this.askForView(link);
        continue;
      }
      this.sendOver(link, flight, nowMs);
      if (!this.reachesPrimary) {
        // The pong shows that the copy has arrived, so that another one may follow.
        this.askForView(link);
        if (flight.sends === 1) {
          flight.retryAtMs = nowMs + relayedAfterMs;
          return true;
        }
      }
      flight.retryAtMs = nowMs + flight.retryWaitMs;
      flight.retryWaitMs = Math.min(2 * flight.retryWaitMs, retryAfterMsMax);
      return true;
    }
    // No link can take it now. The first link that opens gets the request.
    flight.linkOffset = 0;
    flight.retryAtMs = 0;
    return false;
  }

  /** Starts the retries anew. @param linkOffset - Of the first link to try, counted from the primary. */
  private sendAfresh(flight: Flight, linkOffset: number, nowMs: number): void {
    flight.linkOffset = linkOffset;
    flight.retryWaitMs = this.firstWaitMs;
    this.sendCopy(flight, nowMs);
  }

  private sendOver(link: Link, flight: Flight, nowMs: number): void {
    const { memory, bodySize } = flight.request;
    flight.copies |= 1 << link.index;
    flight.account.sent(link.index);
    link.send(memory.bytes.subarray(0, headerSize + bodySize));
    flight.sends += 1;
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
    for (const flight of this.flights) {
      flight.copies &= ~(1 << link.index);
      flight.account.reconnected(link.index);
    }
    this.replicas[link.index] = -1;
    if (link.secure) this.unproven |= 1 << link.index;
    this.askForView(link);
    if (this.inFlight === null) this.begin(nowMs);
    else if (!link.secure) this.resendOver(link, nowMs);
  }

  /** For a new connection: anything sent over the previous one is lost. */
  private resendOver({ index }: Link, nowMs: number): void {
    const { length } = this.links;
    const primary = this.view % length;
    for (const flight of index < length ? this.flights : []) {
      if ((flight.copies & (1 << index)) !== 0) continue;
      if (index === primary || flight.retryAtMs === 0)
        this.sendAfresh(flight, index + length - primary, nowMs);
    }
  }

  lost(link: Link): void {
    this.notices.forget(link);
    for (const flight of this.flights) {
      if (flight.isOnlyAtReader(link)) flight.retryAtMs = 0;
      else if (this.tookOnlyCopy(link, flight)) this.sendCopy(flight, this.platform.nowMs());
    }
    this.heard |= 1 << link.index;
    this.begin(this.platform.nowMs());
    const code = this.isStandby(link) ? null : refusalOfAll(this.links, link);
    if (code !== null) this.owner.refused(code, this.trouble);
  }

  /** A primary that stops has handed over, so another replica can answer at once. After a crash, it keeps the copy. */
  private tookOnlyCopy({ index }: Link, { copies }: Flight): boolean {
    return this.links.length > 1 && copies === 1 << index;
  }

  rejected({ index }: Link, rejection: Rejection): void {
    const flight = this.flights.find(({ request }) =>
      u128Equal(rejection.requestChecksum, 0, request.memory.words, frame.word.checksum),
    );
    if (flight === undefined) return;
    const { account } = flight;
    account.rejected(index, rejection);
    if (account.rejection !== null && account.unaccounted === 0) this.endRejected(flight);
  }

  private endRejected(flight: Flight): void {
    const { rejection, unaccounted } = flight.account;
    assert(rejection !== null, "the request was rejected");
    if (flight === this.passing) {
      // It is never logged, and its number is not used again.
      this.passing = null;
      this.owner.rejected(rejection, false, true);
      return;
    }
    this.land(false);
    this.reuses += 1;
    this.dormant = flight.request.operation === Operation.register;
    if (unaccounted > 0) this.renew(this.next);
    if (this.dormant) this.owner.refused(ErrorCodes.ERR_FORBIDDEN, rejection.text);
    else this.owner.rejected(rejection, unaccounted > 0, false);
  }

  arrived(link: Link, memory: Memory, size: number): void {
    const { bytes, words } = memory;
    // A busy link owes the next answer again before the next tick.
    this.silentTicks[link.index] = 0;
    switch (bytes[frame.at.command]) {
      case Command.reply:
        this.replyArrived(link, memory, size);
        break;
      case Command.pongClient:
        if (isDiskNotice(memory)) {
          this.noticeArrived(link, memory);
          break;
        }
        this.pongArrived(link, memory);
        this.owner.ponged?.(memory);
        break;
      case Command.eviction:
        if (this.isStandby(link)) {
          const unanswered = this.flights.find((flight) => flight.isOnlyAtReader(link));
          if (unanswered !== undefined) this.sendCopy(unanswered, this.platform.nowMs());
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

  private noticeArrived(link: Link, notice: Memory): void {
    if (this.isStandby(link)) return;
    this.notices.onNotice(link, notice);
    if (this.letsReadPass) this.owner.readMayPass?.();
  }

  private pongArrived(link: Link, { bytes, words }: Memory): void {
    const bit = 1 << link.index;
    const proves = (this.unproven & bit) !== 0;
    const { disksAreFull, view } = this;
    this.notices.onPong(link);
    this.unproven &= ~bit;
    this.heard |= bit;
    this.replicas[link.index] = bytes[frame.at.replica]!;
    if (!this.isStandby(link)) {
      warnOfAddressCount(this.links, words);
      this.learnView(words[frame.word.view]!);
    }
    const nowMs = this.platform.nowMs();
    if (this.inFlight === null) this.begin(nowMs);
    else if (proves) this.resendOver(link, nowMs);
    else if (disksAreFull && !this.disksAreFull && view === this.view)
      this.sendAfresh(this.inFlight, 0, nowMs);
  }

  private learnView(view: number): void {
    if (view <= this.view) return;
    this.view = view;
    this.primary = -1;
    for (const flight of this.flights) this.sendAfresh(flight, 0, this.platform.nowMs());
  }

  private replyArrived(link: Link, memory: Memory, size: number): void {
    const { inFlight, passing, fields } = this;
    const { words, bytes } = memory;
    if (inFlight === null || !u128Equal(words, replyHeader.word.client, fields.client, 0)) return;
    const number = words[replyHeader.word.request]!;
    const flight = number === passing?.number ? passing : inFlight;
    // The answer to a request that was sent twice may come twice.
    if (number !== flight.number && number <= inFlight.number + this.passed) return;
    const { request, reader } = flight;
    const matches =
      number === flight.number &&
      words[frame.word.release] === fields.release &&
      bytes[replyHeader.at.operation] === request.operation &&
      u128Equal(words, replyHeader.word.requestChecksum, request.memory.words, frame.word.checksum);
    if (!matches) {
      link.drop("sent a reply that does not belong to its request");
      return;
    }
    const nowMs = this.platform.nowMs();
    if (reader !== null && link !== reader && flight.sends > 1) this.route?.avoid(reader, nowMs);
    this.sends = flight.sends;
    this.latencyMs = nowMs - flight.sentAtMs;
    if (words[frame.word.view] !== this.replyView) this.epoch += 1;
    this.replyView = words[frame.word.view]!;
    copyWords(this.replyTime, 0, words, replyHeader.word.timestamp, 2);
    if (flight === passing) {
      this.passing = null;
      this.learnView(this.replyView);
      this.primary = bytes[frame.at.replica]!;
      // While reads follow each other, this is the only moment at which their link owes no answer.
      if (nowMs >= inFlight.retryAtMs) this.sendCopy(inFlight, nowMs);
      this.owner.replied(memory, size, true);
      return;
    }
    this.land(true);
    this.view = Math.max(this.view, this.replyView);
    this.primary = bytes[frame.at.replica]!;
    if (!isRead(request.operation)) this.sessionTime.set(this.replyTime);
    u128Copy(fields.parent, 0, words, replyHeader.word.context);
    this.reuses = 0;
    if (request.operation === Operation.register) {
      fields.session = u64ReadNumber(words, replyHeader.word.commit);
      const { next } = this;
      this.next = null;
      if (next === null) this.owner.registered(words[headerSize / 4]!);
      else this.send(next);
    } else {
      this.owner.replied(memory, size, false);
    }
  }
}

function codeOfEviction(reason: number): ErrorCodes {
  if (reason === EvictionReason.clientReleaseTooLow) return ErrorCodes.ERR_CLIENT_RELEASE_TOO_LOW;
  if (reason === EvictionReason.clientReleaseTooHigh) return ErrorCodes.ERR_CLIENT_RELEASE_TOO_HIGH;
  return ErrorCodes.ERR_CLIENT_EVICTED;
}
