/** A progress bar that redraws in place on the error stream. Only `step` also prints when that stream is a file. */
import type { Terminal } from "../formats/terminal/terminal.ts";

const barWidth = 30;
/** A step reports every op, which no terminal could draw. */
const redrawMs = 100;
/** Between two lines in a log, and before the first line of a step. */
const lineMs = 30_000;

function shareOf(done: number, all: number): number {
  return all === 0 ? 1 : Math.min(1, done / all);
}

export class Progress {
  private drawn = false;
  private stepName = "";
  private shownMs = 0;

  constructor(private readonly terminal: Terminal) {}

  show(what: string, done: number, all: number, perSecond: number): void {
    if (!this.terminal.interactive) return;
    const share = shareOf(done, all);
    const full = Math.round(share * barWidth);
    const bar = "#".repeat(full) + ".".repeat(barWidth - full);
    const rate = perSecond > 0 ? `  ${Math.round(perSecond).toLocaleString("en-US")}/s` : "";
    const percent = `${Math.floor(share * 100)}%`.padStart(4);
    this.note(`${what.padEnd(9)} [${bar}]${percent}${rate}`);
  }

  /** For work on data files, which may take hours, and often runs as a job without a terminal. */
  readonly step = (what: string, done: number, all: number): void => {
    const { terminal } = this;
    const nowMs = performance.now();
    const isNew = what !== this.stepName;
    if (!isNew && nowMs - this.shownMs < (terminal.interactive ? redrawMs : lineMs)) return;
    this.stepName = what;
    this.shownMs = nowMs;
    if (terminal.interactive) this.show(what, done, all, 0);
    else if (!isNew) terminal.error(`${what}: ${Math.floor(100 * shareOf(done, all))}%\n`);
  };

  /** For work whose end is not known. */
  note(text: string): void {
    if (!this.terminal.interactive) return;
    this.terminal.error(`\r\x1b[K${text}`);
    this.drawn = true;
  }

  clear(): void {
    if (this.drawn) this.terminal.error("\r\x1b[K");
    this.drawn = false;
  }
}
