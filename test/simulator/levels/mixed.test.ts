/**
 * Seeds with mixed releases run the real code of a release, and find what only that can. seeds/mixed-releases.ts says
 * what each seed must reach.
 */
import { expect, test } from "vitest";
import { runRecordedSeed } from "../../support/recorded-seed.ts";
import { firstInCi, nightlyTest } from "../../support/sweeps.ts";

// In CI, some of the fixed seeds run the last release.
test.each(firstInCi(1, ["0514db22", "feb387d", "6217dd75", "9fd79128", "last-release"]))(
  "a cluster follows primaries of %s and this release, goes back, and is raised",
  async (release) => {
    expect((await runRecordedSeed(`mixed-with-${release}`)).text).toBe("reached");
  },
);

nightlyTest(
  "a layout that changes without a new level is found, and only with the old release",
  async () => {
    expect((await runRecordedSeed("layout-beside-release")).text).toMatch(/has checkpoint/);
    expect((await runRecordedSeed("layout-alone")).text).toMatch(/^it passes/);
  },
);
