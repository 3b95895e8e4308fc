/**
 * Seeds with the real code of the last release find what only that can. seeds/mixed-releases.ts says what each seed
 * must reach.
 */
import { expect, test } from "vitest";
import { runRecordedSeed } from "../../support/recorded-seed.ts";
import { firstInCi, nightlyTest } from "../../support/sweeps.ts";

test("a cluster follows primaries of the last release and this one, goes back, and is raised", async () => {
  expect((await runRecordedSeed("mixed-with-last-release")).text).toBe("reached");
});

test.each(firstInCi(1, ["cluster", "server"]))(
  "the old log of a %s is replayed and raised, although a process dies during the raise",
  async (kind) => {
    expect((await runRecordedSeed(`raise-of-old-${kind}`)).text).toBe("reached");
  },
);

nightlyTest("the last release shows a layout that has changed without a new level", async () => {
  expect((await runRecordedSeed("layout-without-level")).text).toMatch(/checkpoint/);
});
