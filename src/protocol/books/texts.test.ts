import { expect, test } from "vitest";
import { Prng } from "../../core/prng.ts";
import { wordsOf } from "./integers.ts";
import { momentAt, momentText, moneyAt } from "./texts.ts";

test("a moment has the same text whichever moment came before it", () => {
  const random = new Prng(1);
  const edges = [0n, 2n ** 32n, 2n ** 60n, 1_800_000_000_000_000_000n];
  const steps = [0n, 1n, 999n, 1000n, 999_999n, 1_000_000n, 2n ** 32n];
  for (const edge of edges) {
    for (let round = 0; round < 300; round += 1) {
      const step = steps[random.below(steps.length)]!;
      const moment = edge + (edge > 0n && random.chance(0.5) ? -step : step);
      expect(momentAt(wordsOf(moment), 0)).toBe(momentText(moment));
    }
  }
});

test.each([
  [0n, "0.00 X"],
  [99_999n, "999.99 X"],
  [100_005n, "1000.05 X"],
  [100_000_000n, "1000000.00 X"],
  [2n ** 32n, "42949672.96 X"],
  [2n ** 51n - 1n, "22517998136852.47 X"],
  [2n ** 53n + 1n, "90071992547409.93 X"],
  [2n ** 64n, "184467440737095516.16 X"],
  [-1n, "-0.01 X"],
])("%s stored units are %s", (units, text) => {
  expect(moneyAt(wordsOf(units), 0, { code: "X", decimals: 2 })).toBe(text);
});
