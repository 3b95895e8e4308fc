/**
 * A message belongs to one file and one start.
 *
 * - A replacement follows, and so votes, only in a view above every view that its lost file entered. The lost file's
 *   `join_view` can then no longer elect a primary.
 * - A pong counts only for the start that sent its ping. An older one says nothing about the peer's present view.
 */
import type { Fail } from "./history.ts";

/** Of one replica. */
export class OwnMessages {
  /** The highest view that a lost file had entered; −1 if none was lost. */
  private lostView = -1;
  /** What the pings of this start have asked peers to echo. */
  private readonly pings = new Set<number>();

  constructor(
    private readonly replica: number,
    private readonly fail: Fail,
  ) {}

  diskLost(view: number): void {
    this.lostView = Math.max(this.lostView, view);
  }

  regainsVote(logView: number): void {
    if (logView > this.lostView) return;
    this.fail(
      `r${this.replica} regains its vote in view ${logView}, but its lost file had entered view ${this.lostView}`,
    );
  }

  started(): void {
    this.pings.clear();
  }

  pinged(echo: number): void {
    this.pings.add(echo);
  }

  countsPong(echo: number): void {
    if (!this.pings.has(echo)) this.fail(`r${this.replica} counts a pong to an earlier start`);
  }
}
