/**
 * Loads a process's certificates, tokens and access file again when they change.
 *
 * It polls the paths, because change events miss a swapped symbolic link (Kubernetes' `..data`) and network volumes.
 * Polls run off the main thread, one at a time, so a volume that hangs does not stop the process.
 *
 * Invariants:
 * - A change is loaded once all files have rested between two polls. Half of a CA file can be valid, and a key may
 *   arrive after its certificate.
 * - The files are stamped before they are read, so a change during a load causes another load.
 * - No file ends the process. A failed load is repeated, because its cause may pass while the files stay the same.
 */
import { type Stats, statSync } from "node:fs";
import { stat } from "node:fs/promises";
import { InvariantError } from "../core/assert.ts";

const pollMs = 1000;
/** Between two attempts to load the same files. */
export const retryPolls = 5;
/** Files that never rest are loaded after this many polls. */
export const restlessPollsMax = 10;

export interface ReloadActions {
  /** Reads the files and uses them. If it throws, it has changed nothing. */
  load(): void;
  /** Not repeated while attempts with the same files fail for the same reason. */
  onFailure(reason: string): void;
}

export class Reloader {
  /** Why the last load failed, or null. */
  failure: string | null = null;
  private readonly paths: readonly string[];
  private actions: ReloadActions | null = null;
  private timer: NodeJS.Timeout | undefined;
  /** The stamps of the last load and the last poll. */
  private tried: string;
  private seen: string;
  /** Polls since a load became due. */
  private waited = 0;

  /** Create it before the files are first read. */
  constructor(paths: readonly (string | undefined)[]) {
    this.paths = paths.filter((path) => path !== undefined);
    this.tried = this.paths.map(stampNow).join();
    this.seen = this.tried;
  }

  /** Does not keep the process alive. */
  start(actions: ReloadActions): void {
    this.actions = actions;
    this.timer = setTimeout(async () => {
      await this.poll();
      this.timer?.refresh();
    }, pollMs).unref();
  }

  stop(): void {
    clearTimeout(this.timer);
    this.timer = undefined;
    this.actions = null;
  }

  /** Loads at once, changed or not, and reports the outcome. */
  reload(): void {
    this.load(this.paths.map(stampNow).join(), null);
  }

  async poll(): Promise<void> {
    const stamps: string[] = [];
    const { tried } = this;
    for (const path of this.paths) stamps.push(await stat(path).then(stampOf, () => ""));
    if (tried !== this.tried) return; // `reload` has seen newer files meanwhile.
    const stamp = stamps.join();
    const rested = stamp === this.seen;
    this.seen = stamp;
    if (stamp === tried && this.failure === null) return;
    this.waited += 1;
    if (stamp === tried) {
      if (this.waited >= retryPolls) this.load(stamp, this.failure);
    } else if (rested || this.waited >= restlessPollsMax) {
      this.load(stamp, null);
    }
  }

  private load(stamp: string, reported: string | null): void {
    if (this.actions === null) return;
    this.tried = stamp;
    this.waited = 0;
    try {
      this.actions.load();
      this.failure = null;
    } catch (error) {
      if (error instanceof InvariantError) throw error;
      this.failure = (error as Error).message;
      if (this.failure !== reported) this.actions.onFailure(this.failure);
    }
  }
}

/** The change time also shows new permissions, and a copy that preserves the modification time. */
function stampOf({ dev, ino, size, mtimeMs, ctimeMs }: Stats): string {
  return `${dev} ${ino} ${size} ${mtimeMs} ${ctimeMs}`;
}

function stampNow(path: string): string {
  try {
    return stampOf(statSync(path));
  } catch {
    return "";
  }
}
