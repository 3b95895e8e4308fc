/**
 * Waits for the lock of another machine, or of a killed process, without blocking the thread, so that the process can
 * be stopped meanwhile.
 *
 * Opening a data file is synchronous. If it would have to watch a lock for long, it throws `LockWait` instead and
 * leaves nothing behind. The caller awaits `watch`, then opens the file again with what was observed.
 */
import { type Found, look, lookMs, waitText } from "./lock-file.ts";

/** This is no failure, because the file may be free soon. Its message says what is awaited. */
export class LockWait extends Error {
  readonly code = "LOCK_WAIT";
  override name = "LockWait";
}

interface Watch {
  readonly path: string;
  readonly found: Found;
  readonly looks: number;
}

const pauseMs = 1000;

export class LockPatience {
  /** Whether `watch` has run before. */
  hasWatched = false;
  private wanted: Watch | "pause" | null = null;
  private pausedMs = 0;
  /** By path: stamps that stayed unchanged for a whole watch, and locks whose stamp changed. */
  private readonly unchanged = new Map<string, string>();
  private readonly changed = new Set<string>();

  /**
   * @returns `found` if its stamp stayed unchanged for `looks` checks, otherwise the current state.
   * @throws {LockWait} when that is not known yet.
   */
  seen(path: string, found: Found, looks: number): Found {
    // The lock was renewed, so its holder is running.
    if (this.changed.has(path)) return { ...found };
    if (this.unchanged.get(path) === found.stamp) return found;
    this.wanted = { path, found, looks };
    throw new LockWait(waitText(found.holder?.pid ?? 0));
  }

  /**
   * The kernel's lock has outlived its holder, and only another attempt shows when it ends.
   * @throws {LockWait} until the pauses add up to `waitMs`.
   */
  pause(waitMs: number): void {
    if (this.pausedMs >= waitMs) return;
    this.wanted = "pause";
    throw new LockWait(
      `the data file is still locked by a process that has ended; waiting up to ${waitMs / 1000} s for its last writes`,
    );
  }

  /** Call after `LockWait`. @param isOver - Called before each check: true ends the wait. */
  async watch(isOver: () => boolean): Promise<void> {
    const { wanted } = this;
    if (wanted === null) return;
    this.wanted = null;
    this.hasWatched = true;
    if (wanted === "pause") {
      this.pausedMs += pauseMs;
      return new Promise((resolve) => setTimeout(resolve, pauseMs));
    }
    const { path, found, looks } = wanted;
    for (let count = 0; count < looks; count += 1) {
      await new Promise((resolve) => setTimeout(resolve, lookMs));
      if (isOver()) return;
      const next = look(path);
      if (next === null) return;
      if (next.stamp === found.stamp) continue;
      this.changed.add(path);
      return;
    }
    this.unchanged.set(path, found.stamp);
  }
}
