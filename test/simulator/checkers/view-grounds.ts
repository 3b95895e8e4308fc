/**
 * Each step of a view change must follow from messages that this process has received or sent
 * (docs/protocol/replication.md §5).
 *
 *   entering view v    a quorum voted to leave v − 1, a peer named v, the primary of v − 1 gives way, or the
 *                      primary of a view less than n below v hands over
 *   choosing its log   a quorum offered logs for v, and the head comes from one with their highest log view
 *   adopting its log   the primary sent it, if the replica may have forgotten what it acknowledged
 *   after a lost file  also, so many peers have reported no view above v that no quorum can have been in one
 *
 * A replica may ignore a message or let it expire. So every rule asks only whether some of the recorded messages
 * justify the step, and recording one more never causes a failure.
 */
import { headerWords } from "../../../src/core/limits.ts";
import { Command, frame, prepareHeader } from "../../../src/wire/header.ts";
import { joinViewHeader } from "../../../src/wire/replica-headers.ts";
import { checksumNumber } from "./disk-facts.ts";
import type { Fail } from "./history.ts";
import { bitCount, names } from "./quorum-acks.ts";

/** The logs of one log view that were offered for one view. */
class Offers {
  /** Bit per replica. */
  senders = 0;
  /** Of their headers, and of the parents that those name. */
  readonly checksums = new Set<number>();
}

class Grounds {
  /** A peer is in this view or has asked for it. */
  named = false;
  /** Bit per replica that voted to leave it. */
  votes = 0;
  readonly offersByLogView = new Map<number, Offers>();
}

export class ViewGrounds {
  private readonly byView = new Map<number, Grounds>();
  /** Sender of the latest `view` message. */
  private logSender = -1;
  /** By replica: the lowest view that it has reported in a pong. */
  private readonly reported: number[] = [];

  constructor(
    private readonly replica: number,
    private readonly replicaCount: number,
    private readonly quorum: () => number,
    private readonly fail: Fail,
  ) {}

  /** Call before the replica handles the message. */
  received(bytes: Uint8Array, words: Uint32Array): void {
    const from = bytes[frame.at.replica]!;
    const view = words[frame.word.view]!;
    switch (bytes[frame.at.command]) {
      case Command.exitView:
        this.voted(from, view);
        break;
      case Command.joinView: {
        const headers = words.subarray(headerWords, words[frame.word.size]! / 4);
        this.offered(from, view, words[joinViewHeader.word.logView]!, headers);
        break;
      }
      case Command.view:
        this.logSender = from;
        break;
      case Command.getView:
        break;
      case Command.pong:
        this.reported[from] = Math.min(this.reported[from] ?? view, view);
        return;
      default:
        return;
    }
    this.of(view).named = true;
  }

  voted(from: number, view: number): void {
    this.of(view).votes |= 1 << from;
  }

  offered(from: number, view: number, logView: number, headers: Uint32Array): void {
    if (!this.leads(view)) return;
    const { offersByLogView } = this.of(view);
    const offers = offersByLogView.get(logView) ?? new Offers();
    offersByLogView.set(logView, offers);
    offers.senders |= 1 << from;
    for (let at = 0; at < headers.length; at += headerWords) {
      offers.checksums.add(checksumNumber(headers, at));
      offers.checksums.add(checksumNumber(headers, at + prepareHeader.word.parent));
    }
  }

  /** @param ledView - The view that the replica has begun as its primary and is leaving, or −1. */
  enters(view: number, ledView = -1): void {
    if (ledView !== -1 && view < ledView + this.replicaCount) return;
    // A primary gives up its view without a vote when it restarts or lags.
    if (this.of(view).named || this.leads(view - 1)) return;
    const { votes } = this.of(view - 1);
    if (bitCount(votes) >= this.quorum()) return;
    this.fail(
      `enters view ${view}, but ${names(votes)} voted to leave view ${view - 1}: it takes ${this.quorum()}`,
    );
  }

  /** The primary of `view` chooses the log that ends with this prepare. */
  chooses(view: number, head: number, checksum: number): void {
    const oldestFirst = [...this.of(view).offersByLogView].sort(([a], [b]) => a - b);
    // The largest set of replicas among which each log view is the highest.
    let senders = 0;
    for (const [, offers] of oldestFirst) {
      senders |= offers.senders;
      const isQuorum = bitCount(senders) >= this.quorum() && (senders & (1 << this.replica)) !== 0;
      if (isQuorum && offers.checksums.has(checksum)) return;
    }
    const offered = oldestFirst.map(
      ([logView, offers]) => `log view ${logView} by ${names(offers.senders)}`,
    );
    this.fail(
      `chooses op ${head} as the head of view ${view}, but no quorum of ${this.quorum()} has it in its newest log; ` +
        `offered: ${offered.join("; ") || "nothing"}`,
    );
  }

  /** A replica with an uncertain head or a replacement file adopts the log that it has just received. */
  adoptsWhileUncertain(view: number): void {
    if (this.logSender === view % this.replicaCount) return;
    this.fail(
      `may have lost acknowledged ops, but adopts the log of view ${view} from follower r${this.logSender}`,
    );
  }

  /** A replacement file adopts a log. The lost file may have acknowledged ops in any view that a quorum entered. */
  replacesLostLog(view: number, viewChangeQuorum: number): void {
    let peers = 0;
    for (let peer = 0; peer < this.replicaCount; peer += 1) {
      if ((this.reported[peer] ?? Number.POSITIVE_INFINITY) <= view) peers |= 1 << peer;
    }
    const needed = this.replicaCount - viewChangeQuorum + 1;
    if (bitCount(peers) >= needed) return;
    this.fail(
      `rebuilds from view ${view}, but only ${names(peers)} ruled out a newer one: it takes ${needed}`,
    );
  }

  private leads(view: number): boolean {
    return view % this.replicaCount === this.replica;
  }

  private of(view: number): Grounds {
    const grounds = this.byView.get(view) ?? new Grounds();
    this.byView.set(view, grounds);
    return grounds;
  }
}
