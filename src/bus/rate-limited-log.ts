/**
 * A log that peers cannot flood. It limits the lines per second, and adds one line with the number of suppressed lines.
 * Time is counted in ticks of 10 ms.
 */
import type { Log, LogCode, LogLevel } from "../core/log.ts";

const windowTicks = 100;

export class RateLimitedLog {
  /** Lines left out in this window. */
  private suppressed = 0;
  private lines = 0;
  private ticks = 0;

  /** @param subject - What the lines are about, in the plural. */
  constructor(
    private readonly sink: Log,
    private readonly subject = "connections",
    private readonly linesPerWindow = 10,
  ) {}

  /** Whether a line may be written now; if not, counts it as suppressed. Lets the caller skip building the line. */
  allowed(): boolean {
    if (this.lines < this.linesPerWindow) return true;
    this.suppressed += 1;
    return false;
  }

  /** Writes a line. Call it only after `allowed` returned true. */
  write(level: LogLevel, text: string, code: LogCode): void {
    this.lines += 1;
    this.sink(level, text, code);
  }

  /** As `write`, for a line that reports no problem. */
  inform(text: string): void {
    this.lines += 1;
    this.sink("info", text);
  }

  tick(): void {
    this.ticks += 1;
    if (this.ticks < windowTicks) return;
    this.ticks = 0;
    this.lines = 0;
    if (this.suppressed === 0) return;
    this.sink(
      "warn",
      `${this.suppressed} more lines about ${this.subject} were suppressed`,
      "log_suppressed",
    );
    this.suppressed = 0;
  }
}
