// @module-tag quick
/** Seeds with one replica run the final checkpoint to each of its ends, and a cluster's primary hands over. */
import { expect, test } from "vitest";
import { runRecordedSeed } from "../support/recorded-seed.ts";
import { runSeed } from "./seed-run.ts";

test("stops complete, run out of time and are cut short, also with requests in flight", async () => {
  await runRecordedSeed("every-end-of-a-stop");
});

test("after damage that follows a stop, the server refuses to start or has every op", async () => {
  await runRecordedSeed("damage-after-a-stop");
});

test("the primary of a cluster hands over before it stops", () => {
  const overrides = { replicas: 3, trials: [["planned", "stop"]] } as const;
  const { failure, coverage } = runSeed(27n, { overrides, canary: undefined, twice: false });
  expect([failure, coverage["clean stop: the primary has handed over"]]).toEqual([null, 1]);
});
