/**
 * Waits for another machine's lock without blocking the thread, so that the process can be stopped meanwhile.
 *
 * Opening a data file is synchronous. If it would have to watch a lock for long, it throws `LockWait` instead and
 * leaves nothing behind. The caller awaits `watch`, then opens the file again with what was observed.
 */
import { type Found, look, lookMs } from "./lock-file.ts";

/** Not shown to the user: the file may be free soon. */
export class LockWait extends Error {
  readonly code = "LOCK_WAIT";
  override name = "LockWait";

  constructor(readonly pid: number) {
    super("waiting to see whether another machine renews its lock");
  }
}

interface Watch {
  readonly path: string;
  readonly found: Found;
  readonly looks: number;
}

export class LockPatience {
  /** Whether `watch` has run before. */
  hasWatched = false;
  private wanted: Watch | null = null;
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
    throw new LockWait(found.holder?.pid ?? 0);
  }

  /** Call after `LockWait`. @param isOver - Called before each check: true ends the wait. */
  async watch(isOver: () => boolean): Promise<void> {
    const { wanted } = this;
    if (wanted === null) return;
    const { path, found, looks } = wanted;
    this.wanted = null;
    this.hasWatched = true;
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
