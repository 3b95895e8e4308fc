/**
 * Tracks the ledgers that this process is closing, by file identity. Opening such a file waits for the close, as
 * happens when a development server reloads a changed module. The map is global to the process, because this module may
 * have been reloaded too.
 */
import { statSync } from "node:fs";

const place = Symbol.for("pacioli.closing");
const program = globalThis as { [place]?: Map<string, Promise<void>> };
program[place] ??= new Map();
const closing = program[place];

/** Null if the file does not exist or cannot be examined. Opening or using it then reports why. */
export function identityOf(path: string): string | null {
  try {
    const { dev, ino } = statSync(path, { bigint: true });
    return `${dev}:${ino}`;
  } catch {
    return null;
  }
}

/** @param ended - Resolves when the file is free. Never rejects. */
export function isClosing(file: string | null, ended: Promise<void>): void {
  if (file === null) return;
  closing.set(file, ended);
  void ended.then(() => {
    if (closing.get(file) === ended) closing.delete(file);
  });
}

export async function untilClosed(path: string): Promise<void> {
  for (;;) {
    const file = identityOf(path);
    const ended = file === null ? undefined : closing.get(file);
    if (ended === undefined) return;
    await ended;
  }
}
