/** Drives the progress bar for one pass over rows. */
import { type Rows, timestampOf } from "./page.ts";

export interface ProgressBar {
  show(what: string, done: number, all: number, perSecond: number): void;
}

const redrawMs = 100;

export class Meter {
  private readonly startMs = performance.now();
  private shownMs = Number.NEGATIVE_INFINITY;
  private rows = 0;
  private first: bigint | undefined;

  constructor(
    private readonly bar: ProgressBar | undefined,
    private readonly what: string,
  ) {}

  add(rows: number, done: number, all: number): void {
    this.rows += rows;
    const nowMs = performance.now();
    if (nowMs - this.shownMs < redrawMs) return;
    this.shownMs = nowMs;
    this.bar?.show(this.what, done, all, (1000 * this.rows) / Math.max(1, nowMs - this.startMs));
  }

  /** A ledger does not tell how many rows a range has, so the bar shows the share of its time. */
  addPage(page: Rows, until: bigint): void {
    this.first ??= timestampOf(page, 0);
    const done = timestampOf(page, page.length - 1) - this.first;
    this.add(page.length, Number(done), Number(until - this.first));
  }
}
