/** A program may load two versions of the package. Their books and clients order calls differently, so they do not mix. */
import { expect, onTestFinished, test } from "vitest";
import { openBooks } from "../../src/books/index.ts";
import { openLedger } from "../../src/embedded/index.ts";
import { lastRelease, releasedLibrary, releasedModule } from "./modules.ts";

test("today's books refuse a ledger of the last release", async () => {
  const released = releasedModule<{ openLedger: typeof openLedger }>(
    lastRelease,
    "embedded/index.js",
  );
  const ledger = await released.openLedger(":memory:");
  onTestFinished(() => ledger.close());
  await expect(openBooks(ledger)).rejects.toThrow(
    "a client or ledger of the same version of pacioli",
  );
});

test("the books of the last release refuse today's ledger", async () => {
  const ledger = await openLedger(":memory:");
  onTestFinished(() => ledger.close());
  await expect(releasedLibrary(lastRelease).openBooks(ledger)).rejects.toThrow(
    "Import openBooks from the same version of pacioli as its client.",
  );
});
