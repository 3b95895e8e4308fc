// @module-tag nightly
/** The books that 0.4.0 stored at level 6. In CI, level-8-files.test.ts asks the same questions of later files. */
import { join } from "node:path";
import { expect, test } from "vitest";
import { pacioli } from "../support/processes/server.ts";
import { nightlyTest } from "../support/sweeps.ts";
import { testBookSets } from "./book-set-tests.ts";

const { folder } = testBookSets("6217dd75", nightlyTest);

// Records have neither marks nor bundles, so only a replay reads those of the release.
test("the killed replica has bundles to replay", () => {
  const { stdout } = pacioli(["inspect", "wal", join(folder, "cluster-0.pacioli")]);
  expect(stdout).toMatch(/good +writeBundle/);
});
