/** Writes data at a format level that this release only replays, with the package of the last release held at it. */
import { onTestFinished } from "vitest";
import { openBooks } from "../../src/books/index.ts";
import { levelServed } from "../../src/core/format-level.ts";
import { openLedger } from "../../src/embedded/index.ts";
import { lastRelease, releasedLibrary, releasedModule } from "../releases/modules.ts";
import { fresh } from "./undo-entries.ts";

const today = { openLedger, openBooks };

/** Returns the library that can write at the level. */
export function libraryAt(level: number): typeof today {
  if (level >= levelServed.number) return today;
  return {
    openLedger: releasedModule<typeof today>(lastRelease, "embedded/index.js").openLedger,
    openBooks: releasedLibrary(lastRelease).openBooks,
  };
}

/** `reopen` closes the file, and opens it with this release, which raises it. */
export async function openAt(level: number, options?: Parameters<typeof openBooks>[1]) {
  const path = fresh();
  const open = async (library: typeof today, levelMax?: number) => {
    const ledger = await library.openLedger(path, { levelMax });
    onTestFinished(() => ledger.close());
    return { ledger, books: await library.openBooks(ledger, options) };
  };
  const old = await open(libraryAt(level), level);
  return { ...old, path, reopen: () => old.ledger.close().then(() => open(today)) };
}
