/**
 * No operation hangs: once the faults on the core have ended, every request is answered (or its client is evicted)
 * within a bound of simulated time.
 */
import type { Fail } from "./history.ts";

/** The awaited request. Its description is built only when needed. */
type Name = string | (() => string);

interface Waiting {
  readonly name: Name;
  readonly sinceUs: number;
}

export class Liveness {
  private readonly waiting = new Map<number, Waiting>();
  private healedUs: number | null = null;
  /** The longest wait of a request after the faults ended. Microseconds. */
  longestUs = 0;

  /** @param boundUs - From the later of the heal and the first transmission. */
  constructor(
    private readonly boundUs: number,
    private readonly fail: Fail,
  ) {}

  /** No client waits for anything. */
  get idle(): boolean {
    return this.waiting.size === 0;
  }

  /** A client has sent a request for the first time. */
  began(client: number, name: Name, nowUs: number): void {
    this.waiting.set(client, { name, sinceUs: nowUs });
  }

  /** The client's wait has ended, with any outcome. */
  ended(client: number, nowUs: number): void {
    const waiting = this.waiting.get(client);
    if (waiting === undefined) return;
    this.waiting.delete(client);
    this.longestUs = Math.max(this.longestUs, this.waitedUs(waiting, nowUs));
  }

  /** When the client first sent the request that it waits for, or null. */
  sinceUs(client: number): number | null {
    return this.waiting.get(client)?.sinceUs ?? null;
  }

  healed(nowUs: number): void {
    this.healedUs = nowUs;
  }

  private waitedUs(waiting: Waiting, nowUs: number): number {
    if (this.healedUs === null) return 0;
    return nowUs - Math.max(this.healedUs, waiting.sinceUs);
  }

  /** Call at any time, and often enough to detect a hang soon. */
  check(nowUs: number): void {
    if (this.healedUs === null) return;
    for (const [client, waiting] of this.waiting) {
      if (this.waitedUs(waiting, nowUs) <= this.boundUs) continue;
      this.fail(
        `${textOf(waiting)} of client ${client} has waited for ` +
          `${Math.round(this.waitedUs(waiting, nowUs) / 1000)} ms since faults ended`,
      );
    }
  }

  /** Describes each waiting client, its request and its start time. Empty if no client waits. */
  get waitingText(): string {
    const texts = [...this.waiting].map(([client, waiting]) => {
      const since = (waiting.sinceUs / 1e6).toFixed(3);
      return `client ${client} for ${textOf(waiting)} since ${since} s`;
    });
    return texts.join(", ");
  }

  /** The run is over, so no client may still be waiting. */
  finish(): void {
    for (const [client, waiting] of this.waiting) {
      this.fail(`${textOf(waiting)} of client ${client} was never answered`);
    }
  }
}

function textOf({ name }: Waiting): string {
  return typeof name === "string" ? name : name();
}
