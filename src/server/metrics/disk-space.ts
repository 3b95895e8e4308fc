/**
 * The space around a data file, for the metrics. Asking the system can hang on a network volume, and each call that
 * hangs occupies a thread that the portable backend needs. So only one call is in flight, and a scrape waits for it
 * only briefly, then shows the previous values.
 */
import { stat, statfs } from "node:fs/promises";

/** How long a scrape waits for the system's answer. */
const waitMs = 250;

export interface Space {
  /** Of the file system, and what an unprivileged process may still take. */
  readonly sizeBytes: number;
  readonly availableBytes: number;
  readonly fileBytes: number;
}

export class DiskSpace {
  /** Null while unknown, and for a block device, whose path says nothing about its space. */
  space: Space | null = null;
  private asking: Promise<void> | null = null;

  /** @param ask - For tests. */
  constructor(
    private readonly path: string,
    private readonly ask = askSystem,
  ) {}

  refresh(): Promise<void> {
    this.asking ??= new Promise((resolve) => {
      const timer = setTimeout(resolve, waitMs);
      void this.ask(this.path)
        .catch(() => null)
        .then((space) => {
          this.space = space;
          this.asking = null;
          clearTimeout(timer);
          resolve();
        });
    });
    return this.asking;
  }
}

async function askSystem(path: string): Promise<Space | null> {
  const file = await stat(path);
  if (!file.isFile()) return null;
  const { blocks, bavail, bsize } = await statfs(path);
  // Some network and virtual file systems report no size.
  if (blocks === 0) return null;
  return { sizeBytes: blocks * bsize, availableBytes: bavail * bsize, fileBytes: file.size };
}
