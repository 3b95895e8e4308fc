// @module-tag nightly
/** The books that 0.5.0 stored at level 7. In CI, level-8-files.test.ts asks the same questions of later files. */
import { join } from "node:path";
import { expect, test } from "vitest";
import { pacioli } from "../support/processes/server.ts";
import { nightlyTest } from "../support/sweeps.ts";
import { testBookSets } from "./book-set-tests.ts";

const { folder } = testBookSets("9fd79128", nightlyTest);

// Only a replay reads the release's marks and expiry steps. The entries with sides follow the pulse.
test("the killed replica has an expiry and entries with sides to replay", () => {
  const { stdout } = pacioli(["inspect", "wal", join(folder, "cluster-0.pacioli")]);
  expect(stdout).toMatch(/good +pulse.*(\n.* good +postEntries.*){13}/);
});
