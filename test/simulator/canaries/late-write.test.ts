/** A view change replaces an op while its old prepare is being written. Seeds rarely get there, so this test builds it. */
import { expect, test } from "vitest";
import type { ReplicaParts } from "../../../src/consensus/open-replica.ts";
import { failOnFatal } from "../../wal/harness.ts";
import { Chain, image, nothing, open } from "../../wal/journal-setup.ts";
import { watchJournalClaims } from "../checkers/journal-claims.ts";
import { canaries } from "./all.ts";
import type { Canary, CanaryContext } from "./canary.ts";

function run(canary: Canary | null): void {
  const io = image.clone(1);
  const journal = open(io, failOnFatal, false);
  canary?.install({ journal } as ReplicaParts, {} as CanaryContext);
  watchJournalClaims(journal, (text) => {
    throw new Error(text);
  });
  const [old, replacement] = [new Chain(journal).next(), new Chain(journal).next(1000, 2, 5)];
  journal.writePrepare(old, nothing);
  journal.installHeader(replacement.words, 0);
  io.run();
}

test("a write that ends after its op was replaced does not make that op present", () => {
  expect(() => run(null)).not.toThrow();
  const canary = canaries.find(({ name }) => name === "late-write-cleans")!;
  expect(() => run(canary)).toThrow("has just written another prepare");
});
