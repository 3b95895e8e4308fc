/**
 * Sends batches at a fixed rate, each through the client that has been free longest. If none is free, the batch is sent
 * late, and the times of later ones do not move. So a stall of the server shows in every batch that fell due during it.
 *
 * Invariant: a latency counts from when its batch was due, or from when it was sent if that was earlier.
 */
import { RingQueue } from "../../core/ring-queue.ts";

/** Timers are up to a millisecond late, which is no fault of the server. So batches may leave this much early. */
const earlyMsMax = 1;

export class Schedule<Client extends object> {
  /** Batches that found no free client when they were due. */
  delayed = 0;
  private sent = 0;
  private readonly free: RingQueue<Client>;
  private timer: NodeJS.Timeout | undefined;
  private readonly startMs = performance.now();

  /** @param send - Gets the time at which the batch is due, by `performance.now`. */
  constructor(
    clients: readonly Client[],
    private readonly intervalMs: number,
    private readonly send: (client: Client, dueMs: number) => void,
  ) {
    this.free = new RingQueue(clients.length);
    for (const client of clients) this.free.push(client);
    this.sendDue();
  }

  private get dueMs(): number {
    return this.startMs + this.sent * this.intervalMs;
  }

  /** This client has its reply, and another batch to send. */
  release(client: Client): void {
    if (this.free.length === 0 && this.dueMs < performance.now()) this.delayed += 1;
    this.free.push(client);
    this.sendDue();
  }

  stop(): void {
    clearTimeout(this.timer);
  }

  private sendDue(): void {
    while (this.free.length > 0) {
      const { dueMs } = this;
      const waitMs = dueMs - earlyMsMax - performance.now();
      if (waitMs > 0) {
        this.timer ??= setTimeout(() => {
          this.timer = undefined;
          this.sendDue();
        }, waitMs);
        return;
      }
      this.sent += 1;
      this.send(this.free.shift()!, dueMs);
    }
  }
}
