/** A sample of the storms. `npm run exhaustive` has more seeds, and every canary. */
import { expect, test } from "vitest";
import { stormCanaries } from "./canaries.ts";
import { drawStorm, familyNames } from "./families.ts";
import { searchStorms } from "./search.ts";
import { runStorm } from "./storm.ts";

test.each(familyNames)("no storm of the family '%s' breaks a rule", (family) => {
  expect(searchStorms(family, { first: 1, count: 5 })).toEqual({ cases: 5, failure: null });
});

// One for each check that storms add to the judge's, a rule that only old pings break, and those of overlapping reads.
test.each([
  ["recover-runs-ahead", 27],
  ["alone-on-any-pong", 20],
  ["rely-on-executed", 276],
  ["damaged-gives-up", 30],
  ["sync-without-replies", 1],
  ["fetched-reply-unsaved", 6],
  ["read-without-quorum", 1],
  ["confirmation-serves-later", 5],
  ["index-serves-later", 16],
  ["asker-joins-open-round", 2],
])("a storm finds %s", (name, seed) => {
  const canary = stormCanaries.find((each) => each.name === name)!;
  const storm = drawStorm(canary.family, seed);
  expect([runStorm(storm), runStorm(storm, canary)]).toEqual([
    null,
    expect.stringContaining(canary.reason),
  ]);
});
