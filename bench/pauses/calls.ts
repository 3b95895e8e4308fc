/** Calls that begin at a fixed rate, whether or not earlier ones are answered, and the pauses between their answers. */
import { setTimeout as sleep } from "node:timers/promises";

const beatMs = 5;
/** A longer pause is logged. Milliseconds. */
const notableMs = 50;

export class Calls {
  answered = 0;
  /** Each line begins with its time. */
  readonly log: string[] = [];
  private begun = 0;
  /** The highest number of an answered call. */
  private newest = 0;
  private answeredAtMs = performance.now();
  private pauseMs = 0;
  private readonly timer: NodeJS.Timeout;

  /** A call that fails ends the benchmark. */
  constructor(perSecond: number, call: () => Promise<unknown>) {
    const startMs = performance.now();
    this.timer = setInterval(() => {
      const due = (perSecond * (performance.now() - startMs)) / 1000;
      while (this.begun < due) {
        this.begun += 1;
        const number = this.begun;
        void call().then(() => this.onAnswer(number));
      }
    }, beatMs);
  }

  private onAnswer(number: number): void {
    const nowMs = performance.now();
    const pauseMs = nowMs - this.answeredAtMs;
    if (pauseMs > notableMs) {
      this.log.push(`${new Date().toISOString()} an answer after ${Math.round(pauseMs)} ms`);
    }
    this.pauseMs = Math.max(this.pauseMs, pauseMs);
    this.answeredAtMs = nowMs;
    this.answered += 1;
    this.newest = Math.max(this.newest, number);
  }

  /** Waits for the answer to a call that has yet to begin. So a pause has ended, and its backlog is done. */
  async untilServed(): Promise<void> {
    for (const { begun } = this; this.newest <= begun;) await sleep(beatMs);
  }

  /** The longest time without an answer, since this was last called. */
  takePauseMs(): number {
    const { pauseMs } = this;
    this.pauseMs = 0;
    return pauseMs;
  }

  /** Resolves when all are answered. */
  async stop(): Promise<void> {
    clearInterval(this.timer);
    while (this.answered < this.begun) await sleep(beatMs);
  }
}
