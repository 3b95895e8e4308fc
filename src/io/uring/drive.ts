/**
 * The two ways to wait for the ring. Both run the same event loop turn; they differ in what triggers it.
 *
 * *Owned*: the backend owns the process. libuv calls the drive in each loop iteration, after polling. The turn waits
 * inside the ring, and a few more follow unless libuv has work. The wait ends when libuv's descriptor becomes readable
 * or its next timer is due, and is skipped while `setImmediate` callbacks are pending. So Node serves timers, signals,
 * HTTP and file system calls as usual.
 *
 * *Guest*: an application owns the process, and its loop does the waiting. The ring signals an eventfd that libuv
 * watches. Operations started outside a turn are flushed together, in a microtask.
 */
import { getSystemErrorName } from "node:util";
import { tickMs } from "../../core/limits.ts";
import type { OnTurn } from "../io.ts";
import { completionsMax, type Engine } from "./engine.ts";

export interface Drive {
  /**
   * Starts the drive. `onTurn` runs once per turn, after its completions. If it returns true, the next turn does not
   * wait.
   */
  start(onTurn: OnTurn): void;
}

/**
 * The longest wait in the ring. A descriptor that a Node callback has just started to watch is not part of libuv's
 * descriptor until libuv polls again.
 */
const waitMs = tickMs;

/** Maximum rounds per guest turn before the application's loop runs again. */
const roundsMax = 8;

export class OwnedDrive implements Drive {
  private onTurn: OnTurn = () => false;
  /** There is work to do while the last turn's I/O is in flight. */
  private working = false;

  constructor(private readonly engine: Engine) {}

  start(onTurn: OnTurn): void {
    this.onTurn = onTurn;
    const { engine } = this;
    const error = engine.addon.ringOwn(engine.ringId, this.run);
    if (error < 0) throw new Error(`the ring cannot wait: ${getSystemErrorName(error)}`);
  }

  private readonly run = (): boolean => {
    const { engine } = this;
    const count = engine.turn(this.working ? 0 : waitMs);
    this.working = this.onTurn() === true;
    if (engine.endIfStopped()) return false;
    // An iteration of libuv costs a system call. Its work shows as a readable descriptor, or as a wait that ends empty.
    return (count > 0 || engine.slots.queued || this.working) && !engine.hostWaits;
  };
}

export class GuestDrive implements Drive {
  private onTurn: OnTurn = () => false;
  private scheduled = false;

  constructor(private readonly engine: Engine) {}

  start(onTurn: OnTurn): void {
    this.onTurn = onTurn;
    const { engine } = this;
    const error = engine.addon.ringWatch(engine.ringId, this.onReadable);
    if (error < 0) throw new Error(`the ring cannot be watched: ${getSystemErrorName(error)}`);
    engine.onQueued = () => this.schedule();
    this.schedule();
  }

  private schedule(): void {
    if (this.scheduled) return;
    this.scheduled = true;
    queueMicrotask(this.onScheduled);
  }

  private readonly onScheduled = (): void => {
    this.scheduled = false;
    this.run();
  };

  private readonly onReadable = (): void => {
    this.run();
  };

  private run(): void {
    const { engine } = this;
    for (let round = 1; !engine.isStopped; round += 1) {
      const { systemCalls } = engine.stats;
      const count = engine.turn(0);
      // The kernel signals the eventfd when it posts a completion or its queue of deferred work stops being empty.
      // A system call can leave work in that queue and post nothing, and then no signal ever comes. Another round
      // finds that work, and makes no system call if there is none.
      const mayHaveMore =
        count === completionsMax || (count === 0 && engine.stats.systemCalls !== systemCalls);
      const working = this.onTurn() === true;
      if (engine.endIfStopped()) return;
      if (!mayHaveMore && !engine.slots.queued && !working) return;
      if (round === roundsMax) {
        if (!this.scheduled) setImmediate(this.onScheduled);
        this.scheduled = true;
        return;
      }
    }
  }
}
