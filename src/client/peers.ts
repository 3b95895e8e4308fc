/**
 * What a session knows about its links: which member each leads to, which of them is the primary, and which are silent.
 * It knows nothing about requests.
 *
 * Invariant: the view only rises, and a new view forgets the primary.
 */
import { viewsMissedMax } from "../core/limits.ts";
import { nextSilenceMs, silenceMs } from "../dial/silence.ts";
import type { Link } from "./link.ts";
import { ReadRoute } from "./read-route.ts";

/** Interval between checks for a late reply. Milliseconds. */
export const tickMs = 50;
/** Milliseconds after the first connection until the session registers without waiting for silent replicas. */
const beginAfterMs = 100;

/** Reads should spare the primary. */
export interface FollowerReads {
  /** This many links, the last ones, lead to standbys. */
  readonly standbys: number;
}

export class Peers {
  /** Without those to standbys. */
  readonly links: readonly Link[];
  readonly route: ReadRoute | null = null;
  view = 0;
  /** Bit per replica that has answered, or could not be reached. */
  private heard = 0;
  private openedAtMs = 0;
  /**
   * Bit per replica that gets no request until it has answered a ping. Calls that fail by the refusal of a TLS
   * connection are then known to have no effect, and a reply never comes before the name of its history.
   */
  private unproven = 0;
  /** By link: index of the replica that it leads to; −1 until that replica has reported it. */
  private readonly replicas: number[];
  /** By link: what its present connection has shown. */
  readonly shown: { view: number; history?: string }[];
  /** Index of the replica that took the last request; −1 when that was in an older view. */
  primary = -1;
  /**
   * Per replica: the number of ticks it has owed an answer. This counts ticks, not time, because a blocked event loop
   * reads nothing.
   */
  private readonly silentTicks: number[];
  /** Per replica: its limit on that silence. */
  private readonly patienceMs: number[];

  /**
   * @param ping - The session rewrites it for each client id.
   * @param spread - Any number that differs between clients.
   */
  constructor(
    readonly allLinks: readonly Link[],
    private readonly ping: Uint8Array,
    spread: number,
    followerReads: FollowerReads | undefined,
  ) {
    this.links = allLinks.slice(0, allLinks.length - (followerReads?.standbys ?? 0));
    this.silentTicks = allLinks.map(() => 0);
    this.patienceMs = allLinks.map(() => silenceMs);
    this.replicas = allLinks.map(() => -1);
    this.shown = allLinks.map(() => ({ view: Number.NaN }));
    if (followerReads === undefined) return;
    const standbys = allLinks.slice(this.links.length);
    const ask = (link: Link): void => this.askForView(link);
    this.route = new ReadRoute(this.links, standbys, this.replicas, spread, ask);
  }

  get likelyPrimary(): number {
    return this.primary === -1 ? this.view % this.links.length : this.primary;
  }

  /** Whether an open link leads to the primary, so that replies arrive without a retry. */
  get reachesPrimary(): boolean {
    return this.primary !== -1 && this.linkTo(this.primary) !== undefined;
  }

  linkTo(replica: number): Link | undefined {
    return this.links.find(({ index, open }) => open && this.replicas[index] === replica);
  }

  isStandby({ index }: Link): boolean {
    return index >= this.links.length;
  }

  /** Whether it may be left over from before a restore, so that its evictions decide nothing. */
  mayBeLeftOver(link: Link): boolean {
    const viewMax = this.shown[link.index]!.view + viewsMissedMax;
    const isLater = ({ index, open }: Link): boolean => open && this.shown[index]!.view > viewMax;
    return this.isStandby(link) || this.links.some(isLater);
  }

  isUnproven({ index }: Link): boolean {
    return (this.unproven & (1 << index)) !== 0;
  }

  readonly isFollower = ({ index }: Link): boolean =>
    ![-1, this.likelyPrimary].includes(this.replicas[index]!);

  readonly answers = ({ index, owesAnswer }: Link): boolean =>
    (this.heard & (1 << index)) !== 0 && !(owesAnswer && this.silentTicks[index]! > 0);

  /** Whether a member has not reported its view yet, and still has time for it. */
  awaitsViews(nowMs: number): boolean {
    return this.heard !== 2 ** this.allLinks.length - 1 && nowMs - this.openedAtMs < beginAfterMs;
  }

  /** Returns whether the view is new. */
  learnView(view: number): boolean {
    if (view <= this.view) return false;
    this.view = view;
    this.primary = -1;
    return true;
  }

  /** For a new client id. */
  renew(): void {
    this.heard = 0;
    this.openedAtMs = 0;
    for (const link of this.allLinks) link.renew();
  }

  onOpened(link: Link, nowMs: number, needsName: boolean): void {
    if (this.openedAtMs === 0) this.openedAtMs = nowMs;
    this.replicas[link.index] = -1;
    this.silentTicks[link.index] = 0;
    this.shown[link.index] = { view: Number.NaN };
    if (link.secure || needsName) this.unproven |= 1 << link.index;
    this.askForView(link);
  }

  onLost({ index }: Link): void {
    this.heard |= 1 << index;
  }

  onMessage({ index }: Link): void {
    // A busy link owes the next answer again before the next tick.
    this.silentTicks[index] = 0;
  }

  onPong(link: Link, member: number, view: number): void {
    const { index } = link;
    this.unproven &= ~(1 << index);
    this.heard |= 1 << index;
    this.replicas[index] = member;
    this.shown[index]!.view = view;
    if (member !== index) link.avoidAddress?.(this.whileLinked(member));
  }

  /** Returns a test of whether the member's own link still has the connection that this one would displace. */
  private whileLinked(member: number): (host: string) => boolean {
    const own = this.allLinks[member];
    return (host) =>
      own?.open === true &&
      own.hasAddress?.(host) === true &&
      [-1, member].includes(this.replicas[member]!);
  }

  resetPatience(): void {
    this.patienceMs.fill(silenceMs);
  }

  /** Only while a request waits. @param backlog - The bytes of the requests in flight. */
  tick(backlog: number): void {
    for (const link of this.allLinks) this.dropIfSilent(link, backlog);
  }

  private dropIfSilent(link: Link, backlog: number): void {
    const ticks = link.open && link.owesAnswer ? this.silentTicks[link.index]! + 1 : 0;
    this.silentTicks[link.index] = ticks;
    const patienceMs = this.patienceMs[link.index]!;
    if (ticks * tickMs < patienceMs) return;
    this.silentTicks[link.index] = 0;
    this.patienceMs[link.index] = nextSilenceMs(patienceMs, backlog);
    link.drop("no longer answers");
  }

  askForView(link: Link): void {
    if (link.open) link.send(this.ping);
  }

  pingAll(): void {
    for (const link of this.links) this.askForView(link);
  }
}
