/**
 * A client's session with a cluster: a session number assigned by the cluster, and the requests in flight. The session
 * resends the identical request until the reply arrives, so the request executes once however often it is sent. Its
 * owner decides what is sent when: one request at a time, or several once `hasWindow`.
 * Source: docs/protocol/wire.md §5 and §7.6.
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
 * A replica may reject a copy of a request. If all copies are rejected, the request never executes. Otherwise it may
 * execute at any later time, so the client id is given up.
 *
 * Without a window, while replicas say that their disks are full, one read at a time may pass the write in flight
 * (docs/protocol/wire.md §7.5). The write keeps its bytes and its retries, because an earlier copy may still execute. The
 * read has the same parent and a higher number, so it is answered only until the write executes, and ends with it.
 */

import { assert } from "../core/assert.ts";
import { copyWords } from "../core/copy-words.ts";
import { levelOfWindows } from "../core/format-level.ts";
import { headerSize, restoredViewMin } from "../core/limits.ts";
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
import { stopsWindow } from "../wire/window.ts";
import { warnOfAddressCount } from "./address-count.ts";
import { levelsIn } from "./book-level.ts";
import { DiskNotices } from "./disk-notices.ts";
import { allocateMemory, type Memory } from "./fields.ts";
import { Flight, type Request } from "./flight.ts";
import { Flights } from "./flights.ts";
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
/** Ping interval while the level may rise to one with windows. Milliseconds. */
const askForWindowEveryMs = 1000;
/** Request numbers within a session have 32 bits. */
const requestNumberMax = 0xffff_ffff;

/**
 * With `replied`, `rejected` and `dropped`, other requests may have ended too, which the session then no longer
 * `carries`. They have had no effect, unless `mayExecute`.
 */
export interface SessionOwner {
  readonly wantsWindow?: boolean;
  /** The owner only reads, so the session may state the release of an older server. */
  readonly readsOlderServers?: boolean;
  /** Requests may be sent. @param batchSizeLimit - Size of the largest body that the cluster accepts. */
  registered(batchSizeLimit: number): void;
  /** The reply to a request. The callback may send the next one. `memory` is valid until it returns. */
  replied(memory: Memory, size: number, request: Request): void;
  /**
   * A request is not allowed, and is no longer in flight.
   * @param mayExecute - Another copy of it is unaccounted for. A new session follows, announced by `registered`.
   */
  rejected(rejection: Rejection, mayExecute: boolean, request: Request): void;
  /** Reads should be sent anew: one was stale, or they need not wait for writes because the disks are full. */
  dropped?(): void;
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
  /** `request` is the next number. */
  private readonly fields = new RequestFields();
  private readonly ping = allocateMemory(headerSize);
  private view = 0;
  /** Bit per replica that has answered, or could not be reached. */
  private heard = 0;
  private openedAtMs = 0;
  private readonly flights = new Flights();
  hasWindow = false;
  /** The view of the last pong whose level has windows. */
  private windowView = -1;
  private askForWindowAtMs = Number.POSITIVE_INFINITY;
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
    if (!notices.any || this.flights.isEmpty || this.closed) return false;
    const primary = this.likelyPrimary;
    const link = this.links.find(({ index, open }) => open && replicas[index] === primary);
    return link === undefined || notices.has(link);
  }

  /** Whether a read may be sent now, without regard to the writes in flight. */
  get letsReadPass(): boolean {
    if (!this.disksAreFull || !this.established || !this.hasNumbers) return false;
    const { all, writes } = this.flights;
    return writes.length > 0 && (this.hasWindow || (all.length === 1 && this.notices.readsSkipLog));
  }

  /** Otherwise the next request begins a new session, and must be the only one. */
  get hasNumbers(): boolean {
    return this.fields.request <= requestNumberMax;
  }

  /** Whether requests take the direct way, and none had to be repeated. */
  get isSmooth(): boolean {
    return this.reachesPrimary && this.flights.all.every(({ sends }) => sends === 1);
  }

  carries(request: Request): boolean {
    return request === this.next || this.flights.of(request) !== undefined;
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
   * Starts a new session under a new client id. What is in flight ends, so nothing can execute twice. Request numbers
   * restart with the new session.
   */
  private renew(next: Request | null): void {
    this.next = next;
    this.flights.drop(() => true);
    this.hasWindow = false;
    this.windowView = -1;
    this.fields.answered = 0;
    this.fields.session = 0;
    this.fields.request = 0;
    this.fields.parent.fill(0);
    this.heard = 0;
    this.openedAtMs = 0;
    this.makeClientId();
    for (const link of this.allLinks) link.renew();
  }

  /**
   * The request's memory must not change until the reply. Without a window, it is the only one in flight, or a read
   * while `letsReadPass`.
   * @param after - For a read: requests in flight whose effect or state it must see.
   */
  send(request: Request, after: readonly Request[] = []): void {
    const { flights } = this;
    const reads = isRead(request.operation);
    const mayJoin = this.hasWindow ? this.hasNumbers : reads && this.letsReadPass;
    assert(flights.isEmpty || mayJoin, "the session has room for the request");
    if (!this.hasNumbers) {
      this.renew(request);
      return;
    }
    const { writes } = flights;
    if (writes.length === 0) this.notices.reset();
    const earlier = reads ? flights.before(after) : writes.slice(-1);
    const flight = this.seal(request, earlier);
    flights.add(flight);
    this.launch(flight);
    if (!this.hasWindow && this.established && !reads) this.askForWindow(flight.sentAtMs);
  }

  private askForWindow(nowMs: number): void {
    if (nowMs < this.askForWindowAtMs || this.windowView === this.view) return;
    this.askForWindowAtMs = nowMs + askForWindowEveryMs;
    this.pingAll();
  }

  private seal(request: Request, after: readonly Flight[]): Flight {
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
    fields.lane = this.hasWindow ? this.flights.freeLane(reads) : 0;
    fields.previous = after.findLast((earlier) => !earlier.reads)?.number ?? 0;
    writeRequest(memory.bytes, memory.words, 0, fields);
    const flight = new Flight(request, fields.request++, nowMs, reader, this.allLinks.length);
    flight.lane = fields.lane;
    flight.after = after;
    flight.windowView = this.windowView;
    return flight;
  }

  private launch(flight: Flight): void {
    const { reader, sentAtMs } = flight;
    if (flight === this.flights.all[0]) this.patienceMs = silentMs;
    flight.retryWaitMs = this.firstWaitMs;
    if (reader === null) {
      this.sendCopy(flight, sentAtMs);
    } else {
      this.sendOver(reader, flight, sentAtMs);
      flight.retryAtMs = sentAtMs + readerMs;
    }
    if (this.timer === null) this.watch();
  }

  /** Ends a request and those behind it. Without a window, a read that passes a write ends with it. */
  private breakAt(flight: Flight): void {
    this.flights.drop((other) => other === flight || (flight.lane === 0 && !flight.reads));
  }

  /** Whether the session's later requests depend on what becomes of this one. Below format level 4, reads are logged. */
  private isInChain(flight: Flight): boolean {
    return !flight.reads || (flight.lane === 0 && flight === this.flights.all[0]);
  }

  /**
   * Ends a request that has not executed. Without a window, the next one takes its number, unless reads have passed: a
   * replica drops a read that is numbered below an earlier one.
   */
  private cancel(flight: Flight): void {
    const isLast = this.fields.request === flight.number + 1;
    if (flight.lane === 0 && isLast && this.isInChain(flight)) this.fields.request = flight.number;
    this.breakAt(flight);
  }

  /** Takes back the owner's requests, except those that a replica may still execute. */
  withdraw(): void {
    this.next = null;
    if (!this.established) return;
    for (const flight of this.flights.all.toReversed())
      if (!this.isInChain(flight) || flight.account.unaccounted === 0) this.cancel(flight);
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
    const { flights } = this;
    if (flights.isEmpty) {
      if (this.fields.session === 0) this.begin(nowMs);
      return;
    }
    this.watch();
    for (const { account } of flights.all) if (account.rejection !== null) account.ticks += 1;
    this.advance();
    const oldest = flights.all.find(({ account }) => account.rejection === null);
    if (oldest === undefined || this.closed) return;
    for (const link of this.allLinks) this.dropIfSilent(link);
    // Round to the nearest tick: timers may fire a little early.
    const isDue = ({ retryAtMs }: Flight): boolean => nowMs + tickMs / 2 >= retryAtMs;
    // The write may have executed, and then only its reply lets a session without a window read again.
    if (!this.hasWindow && flights.all.some(isDue)) oldest.retryAtMs = 0;
    for (const flight of this.repeatable) if (isDue(flight)) this.sendCopy(flight, nowMs);
    if (nowMs - oldest.sentAtMs < askAfterMs) return;
    const asked = this.askedAtMs > this.copiedAtMs && nowMs - this.askedAtMs < askAloneEveryMs;
    if (this.links.length === 1 && asked) return;
    this.askedAtMs = nowMs;
    for (const link of this.links) this.askForView(link);
  }

  private get repeatable(): Flight[] {
    return this.flights.all.filter((flight) => !flight.isBehindWrite && flight.earlyReply === null);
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
      if (!link.open || (link.owesAnswer && (flight.unheard & bit) !== 0)) continue;
      if ((this.unproven & bit) !== 0) {
        // A replica that is still opening drops pings.
        this.askForView(link);
        continue;
      }
      this.sendOver(link, flight, nowMs);
      if (!flight.reads) this.sendWritesBehind(flight, link, nowMs);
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

  /** Over the same link, because the primary drops a write that overtakes the one before it. */
  private sendWritesBehind(first: Flight, link: Link, nowMs: number): void {
    for (const flight of this.flights.all) {
      if (flight.reads || flight.number <= first.number) continue;
      if (flight.account.rejection !== null) return;
      this.sendOver(link, flight, nowMs);
    }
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
    flight.unheard |= 1 << link.index;
    flight.account.sent(link.index);
    link.send(memory.bytes.subarray(0, headerSize + bodySize));
    flight.sends += 1;
    this.copiedAtMs = nowMs;
  }

  /** Registers once every replica has reported its view or the wait is over. */
  private begin(nowMs: number): void {
    if (this.closed || this.dormant || !this.flights.isEmpty || this.established) return;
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
    for (const flight of this.flights.all) {
      flight.copies &= ~(1 << link.index);
      flight.unheard &= ~(1 << link.index);
      flight.account.reconnected(link.index);
    }
    this.replicas[link.index] = -1;
    if (link.secure) this.unproven |= 1 << link.index;
    this.askForView(link);
    if (this.flights.isEmpty) this.begin(nowMs);
    else if (!link.secure) this.resendOver(link, nowMs);
  }

  /** For a new connection: anything sent over the previous one is lost. */
  private resendOver({ index }: Link, nowMs: number): void {
    const { length } = this.links;
    const primary = this.view % length;
    for (const flight of index < length ? this.repeatable : []) {
      if ((flight.copies & (1 << index)) !== 0) continue;
      if (index === primary || flight.retryAtMs === 0)
        this.sendAfresh(flight, index + length - primary, nowMs);
    }
  }

  lost(link: Link): void {
    this.notices.forget(link);
    for (const flight of this.repeatable) {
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
    const flight = this.flights.all.find(({ request }) =>
      u128Equal(rejection.requestChecksum, 0, request.memory.words, frame.word.checksum),
    );
    flight?.account.rejected(index, rejection);
    this.advance();
  }

  /** Ends the requests whose fate is known, and which wait for no earlier one. */
  private advance(): void {
    for (const flight of this.flights.all) {
      if (this.closed || flight.after.length > 0 || !this.flights.all.includes(flight)) continue;
      const { earlyReply, account } = flight;
      const hasWaited = account.unaccounted === 0 || account.ticks * tickMs >= otherCopiesMs;
      if (earlyReply !== null) this.takeReply(flight, earlyReply);
      else if (account.rejection !== null && hasWaited) this.endRejected(flight, account.rejection);
    }
  }

  private endRejected(flight: Flight, rejection: Rejection): void {
    const mayExecute = flight.account.unaccounted > 0 && this.isInChain(flight);
    this.cancel(flight);
    if (this.fields.request === flight.number) this.reuses += 1;
    this.dormant = flight.request.operation === Operation.register;
    if (mayExecute) this.renew(this.next);
    if (this.dormant) this.owner.refused(ErrorCodes.ERR_FORBIDDEN, rejection.text);
    else this.owner.rejected(rejection, mayExecute, flight.request);
  }

  arrived(link: Link, memory: Memory, size: number): void {
    const { bytes, words } = memory;
    // A busy link owes the next answer again before the next tick.
    this.silentTicks[link.index] = 0;
    for (const flight of this.flights.all) flight.unheard &= ~(1 << link.index);
    switch (bytes[frame.at.command]) {
      case Command.reply:
        this.replyArrived(link, memory, size);
        break;
      case Command.pongClient:
        if (isDiskNotice(memory)) {
          this.noticeArrived(link, memory);
          break;
        }
        if (!this.isStandby(link) && this.hasLostWindow(words)) {
          this.evict(EvictionReason.noSession);
          break;
        }
        this.pongArrived(link, memory);
        this.owner.ponged?.(memory);
        break;
      case Command.eviction:
        if (this.isStandby(link)) {
          for (const flight of this.repeatable)
            if (flight.isOnlyAtReader(link)) this.sendCopy(flight, this.platform.nowMs());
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

  /** The ledger was restored under a release without windows, which ignores their requests and so never evicts. */
  private hasLostWindow(pong: Uint32Array): boolean {
    // The view jumps from that of the copy, which may be older than ours.
    const isRestored = pong[frame.word.view]! - this.replyView > restoredViewMin / 2;
    return this.hasWindow && isRestored && levelsIn(pong).supported < levelOfWindows.number;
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
    this.renew(this.next);
    return true;
  }

  private noticeArrived(link: Link, notice: Memory): void {
    if (this.isStandby(link)) return;
    this.notices.onNotice(link, notice);
    if (!this.letsReadPass) return;
    this.flights.drop(({ reads, after }) => reads && after.some((earlier) => !earlier.reads));
    this.owner.dropped?.();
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
      if (this.owner.wantsWindow) this.learnLevel(words);
      this.learnView(words[frame.word.view]!);
    }
    const nowMs = this.platform.nowMs();
    if (this.flights.isEmpty) this.begin(nowMs);
    else if (proves) this.resendOver(link, nowMs);
    else if (disksAreFull && !this.disksAreFull && view === this.view)
      this.sendAfresh(this.flights.writes[0] ?? this.flights.all[0]!, 0, nowMs);
  }

  private learnLevel(pong: Uint32Array): void {
    const { level, max } = levelsIn(pong);
    if (level >= levelOfWindows.number)
      this.windowView = Math.max(this.windowView, pong[frame.word.view]!);
    if (max >= levelOfWindows.number && this.askForWindowAtMs === Number.POSITIVE_INFINITY)
      this.askForWindowAtMs = 0;
  }

  private learnView(view: number): void {
    if (view <= this.view) return;
    this.view = view;
    this.primary = -1;
    for (const flight of this.repeatable) this.sendAfresh(flight, 0, this.platform.nowMs());
  }

  private replyArrived(link: Link, memory: Memory, size: number): void {
    const { flights, fields } = this;
    const { words, bytes } = memory;
    if (flights.isEmpty || !u128Equal(words, replyHeader.word.client, fields.client, 0)) return;
    const number = words[replyHeader.word.request]!;
    const flight = flights.all.find((each) => each.number === number);
    // The answer to a request that was sent twice may come twice.
    if (flight === undefined && number < fields.request) return;
    const matches =
      flight !== undefined &&
      words[frame.word.release] === fields.release &&
      bytes[replyHeader.at.operation] === flight.request.operation &&
      u128Equal(
        words,
        replyHeader.word.requestChecksum,
        flight.request.memory.words,
        frame.word.checksum,
      );
    if (!matches) {
      link.drop("sent a reply that does not belong to its request");
      return;
    }
    const { reader } = flight;
    if (reader !== null && link !== reader && flight.sends > 1)
      this.route?.avoid(reader, this.platform.nowMs());
    if (flight.after.length === 0) {
      this.takeReply(flight, memory);
      this.advance();
    } else if (flight.reads) {
      flight.earlyReply = allocateMemory(8 * Math.ceil(size / 8));
      flight.earlyReply.bytes.set(bytes.subarray(0, size));
    }
  }

  private takeReply(flight: Flight, memory: Memory): void {
    const { fields } = this;
    const { words, bytes } = memory;
    const { request } = flight;
    const [view, op] = [words[frame.word.view]!, u64ReadNumber(words, replyHeader.word.op)];
    if (flight.reads && (view < flight.viewMin || op < flight.opMin)) {
      this.breakAt(flight);
      this.owner.dropped?.();
      return;
    }
    this.sends = flight.sends;
    this.latencyMs = this.platform.nowMs() - flight.sentAtMs;
    if (view !== this.replyView) this.epoch += 1;
    this.replyView = view;
    copyWords(this.replyTime, 0, words, replyHeader.word.timestamp, 2);
    if (this.isInChain(flight)) {
      u128Copy(fields.parent, 0, words, replyHeader.word.context);
      this.reuses = 0;
    }
    if (flight.lane === 0 || stopsWindow(bytes)) this.breakAt(flight);
    else this.flights.complete(flight, view, op);
    if (!flight.reads) {
      this.sessionTime.set(this.replyTime);
      this.notices.reset();
      // A restore to a level without windows loses this op, and so ends the session.
      this.hasWindow ||= view === flight.windowView;
      if (this.hasWindow) fields.answered = flight.number;
    }
    this.learnView(view);
    this.primary = bytes[frame.at.replica]!;
    if (request.operation === Operation.register) {
      fields.session = u64ReadNumber(words, replyHeader.word.commit);
      const { next } = this;
      this.next = null;
      if (next === null) this.owner.registered(words[headerSize / 4]!);
      else this.send(next);
    } else {
      this.owner.replied(memory, words[frame.word.size]!, request);
    }
  }
}

function codeOfEviction(reason: number): ErrorCodes {
  if (reason === EvictionReason.clientReleaseTooLow) return ErrorCodes.ERR_CLIENT_RELEASE_TOO_LOW;
  if (reason === EvictionReason.clientReleaseTooHigh) return ErrorCodes.ERR_CLIENT_RELEASE_TOO_HIGH;
  return ErrorCodes.ERR_CLIENT_EVICTED;
}
