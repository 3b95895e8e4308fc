/**
 * Sends the copies of a session's requests: the first at once, and others until the reply arrives.
 *
 * The courier finds the primary from the views that replicas report. While a reply is late, it pings the replicas
 * several times a second and sends the request to a new primary immediately. Calls therefore resume soon after a
 * primary fails.
 *
 * A client may reach only followers, because it knows just one address or a load balancer chose for it. A follower
 * forwards requests and has the reply once it has executed the request itself, but sends the reply only when the client
 * retries. Replies name the primary and pongs name their sender. When no such sender is the primary, the courier
 * retries much sooner.
 *
 * A follower or standby answers a marked read itself. Only the first copy of a read follows read-route.ts.
 *
 * Invariant: the courier never changes or ends a request, and enters each copy in the request's account.
 */
import { headerSize } from "../core/limits.ts";
import type { Flight } from "./flight.ts";
import type { Flights } from "./flights.ts";
import type { Link } from "./link.ts";
import { type Peers, tickMs } from "./peers.ts";
import type { ClientPlatform } from "./platform.ts";

/** When a reply is this late, the courier asks the replicas for their view. Milliseconds. */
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
/** The time that a follower or standby has for a read before the primary gets it too. Milliseconds. */
const readerMs = 1000;

export class Courier {
  private copiedAtMs = 0;
  private askedAtMs = 0;

  constructor(
    private readonly peers: Peers,
    private readonly flights: Flights,
    private readonly platform: ClientPlatform,
  ) {}

  launch(flight: Flight): void {
    const { reader, sentAtMs } = flight;
    if (flight === this.flights.all[0]) this.peers.resetPatience();
    flight.retryWaitMs = this.firstWaitMs;
    if (reader === null) {
      this.sendCopy(flight, sentAtMs);
    } else {
      this.sendOver(reader, flight, sentAtMs);
      flight.retryAtMs = sentAtMs + readerMs;
    }
  }

  tick(nowMs: number, hasWindow: boolean): void {
    const { flights } = this;
    const oldest = flights.all.find(({ account }) => account.rejection === null);
    if (oldest === undefined) return;
    this.peers.tick(flights.all.reduce((sum, { request }) => sum + request.bodySize, 0));
    // Round to the nearest tick: timers may fire a little early.
    const isDue = ({ retryAtMs }: Flight): boolean => nowMs + tickMs / 2 >= retryAtMs;
    // The write may have executed, and then only its reply lets a session without a window read again.
    if (!hasWindow && flights.all.some(isDue)) oldest.retryAtMs = 0;
    for (const flight of this.repeatable) if (isDue(flight)) this.sendCopy(flight, nowMs);
    if (nowMs - oldest.sentAtMs < askAfterMs) return;
    const asked = this.askedAtMs > this.copiedAtMs && nowMs - this.askedAtMs < askAloneEveryMs;
    if (this.peers.links.length === 1 && asked) return;
    this.askedAtMs = nowMs;
    this.peers.pingAll();
  }

  onOpened(link: Link): void {
    for (const flight of this.flights.all) {
      flight.copies &= ~(1 << link.index);
      flight.unheard &= ~(1 << link.index);
      flight.account.reconnected(link.index);
    }
  }

  /** For a new connection: anything sent over the previous one is lost. */
  resendOver({ index }: Link, nowMs: number): void {
    const { length } = this.peers.links;
    const primary = this.peers.view % length;
    for (const flight of index < length ? this.repeatable : []) {
      if ((flight.copies & (1 << index)) !== 0) continue;
      if (index === primary || flight.retryAtMs === 0)
        this.sendAfresh(flight, index + length - primary, nowMs);
    }
  }

  onLost(link: Link): void {
    for (const flight of this.repeatable) {
      if (flight.isOnlyAtReader(link)) flight.retryAtMs = 0;
      else if (this.tookOnlyCopy(link, flight)) this.sendCopy(flight, this.platform.nowMs());
    }
  }

  /** A primary that stops has handed over, so another replica can answer at once. After a crash, it keeps the copy. */
  private tookOnlyCopy({ index }: Link, { copies }: Flight): boolean {
    return this.peers.links.length > 1 && copies === 1 << index;
  }

  onMessage({ index }: Link): void {
    for (const flight of this.flights.all) flight.unheard &= ~(1 << index);
  }

  onNewView(): void {
    for (const flight of this.repeatable) this.sendAfresh(flight, 0, this.platform.nowMs());
  }

  /** This reader will not answer, so others get its reads. */
  passOver(link: Link): void {
    for (const flight of this.repeatable)
      if (flight.isOnlyAtReader(link)) this.sendCopy(flight, this.platform.nowMs());
  }

  private get repeatable(): Flight[] {
    return this.flights.all.filter((flight) => !flight.isBehindWrite && flight.earlyReply === null);
  }

  private get firstWaitMs(): number {
    return this.peers.reachesPrimary ? retryAfterMs : relayedAgainAfterMs;
  }

  /**
   * Sends the request to the primary first, then round-robin to the other replicas, which forward it. Skips a link
   * whose previous copy may not have fully arrived: copies of a large request would pile up on a stalled link.
   * @returns Whether a copy was sent.
   */
  private sendCopy(flight: Flight, nowMs: number): boolean {
    const { links } = this.peers;
    if (flight.account.rejection !== null) return false;
    for (let tries = 0; tries < links.length; tries += 1) {
      const link = links[(this.peers.view + flight.linkOffset) % links.length]!;
      flight.linkOffset += 1;
      const bit = 1 << link.index;
      if (!link.open || (link.owesAnswer && (flight.unheard & bit) !== 0)) continue;
      if (this.peers.isUnproven(link)) {
        // A replica that is still opening drops pings.
        this.peers.askForView(link);
        continue;
      }
      this.sendOver(link, flight, nowMs);
      if (!flight.reads) this.sendWritesBehind(flight, link, nowMs);
      if (!this.peers.reachesPrimary) {
        // The pong shows that the copy has arrived, so that another one may follow.
        this.peers.askForView(link);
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
  sendAfresh(flight: Flight, linkOffset: number, nowMs: number): void {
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
}
