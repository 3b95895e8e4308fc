/**
 * Durable writes and syncs of a file that uses the page cache. Linux reports a writeback failure once per open of the
 * file. If several calls sync it concurrently, one gets the error and the others report success although data was lost.
 * So a success counts only after every concurrent sync has also succeeded:
 *
 *   begin ──▶ running ──success──▶ held ──those that ran at that moment have ended──▶ ended
 *                 └──failure: it ends, and so does every other one from then on, with the same error
 */
import { assert } from "../../core/assert.ts";

interface Held {
  readonly slot: number;
  readonly result: number;
  /** Number of the newest operation that had started when this one succeeded. */
  readonly newest: number;
}

export class JointSyncs {
  /** Numbers of the running operations, by slot, oldest first. */
  private readonly running = new Map<number, number>();
  /** In the order in which they succeeded. */
  private readonly held: Held[] = [];
  private count = 0;
  private error = 0;

  constructor(private readonly finish: (slot: number, result: number) => void) {}

  begin(slot: number): void {
    assert(!this.running.has(slot), "an operation runs once");
    this.count += 1;
    this.running.set(slot, this.count);
  }

  /** @returns False if this class does not track the operation: the caller ends it. */
  end(slot: number, result: number): boolean {
    if (!this.running.delete(slot)) return false;
    if (result < 0 && this.error === 0) this.error = result;
    if (this.error !== 0) {
      const failed = this.held.splice(0);
      this.finish(slot, result < 0 ? result : this.error);
      for (const other of failed) this.finish(other.slot, this.error);
      return true;
    }
    this.held.push({ slot, result, newest: this.count });
    const [oldest = Number.POSITIVE_INFINITY] = this.running.values();
    const waiting = this.held.findIndex(({ newest }) => newest >= oldest);
    const free = this.held.splice(0, waiting === -1 ? this.held.length : waiting);
    for (const other of free) this.finish(other.slot, other.result);
    return true;
  }
}
