/** A follower's disk gets one wrong number; where it is, two checkpoints of one op must tell. */
import { expect, test } from "vitest";
import { runRecordedSeed } from "../support/recorded-seed.ts";
import { nightlyTest } from "../support/sweeps.ts";

test("a row of an append table: its number, its field, and both values", async () => {
  const { text } = await runRecordedSeed("wrong-transfer");
  const [, one, other] =
    /^grid block \d+ \(transfers .*rows 0–\d+\): row 0, amount, is (\d+) on r\d, (\d+) on r\d$/.exec(
      text,
    ) ?? [];
  expect(BigInt(one!) ^ BigInt(other!), text).toBe(1n);
});

nightlyTest("a row of a page likewise", async () => {
  const { text } = await runRecordedSeed("wrong-account");
  const [, one, other] =
    /^grid block \d+ \(.*\): row \d+, debits_posted, is (\d+) on r\d, (\d+) on r\d$/.exec(text) ??
    [];
  expect(BigInt(one!) ^ BigInt(other!), text).toBe(2n ** 64n);
});
