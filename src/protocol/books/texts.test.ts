// @module-tag quick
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

test("a moment has the text that Date gives it", () => {
  const random = new Prng(2);
  const edges = [0, 59, 60, 3599, 3600, 86_399, 86_400, 951_782_400, 18_446_744_073];
  const others = Array.from({ length: 3000 }, () => 2 * random.u32() + random.below(2));
  for (const seconds of [...edges, ...others]) {
    const expected = new Date(1000 * seconds + 12).toISOString().replace("Z", "000345Z");
    expect(momentText(BigInt(seconds) * 10n ** 9n + 12_000_345n)).toBe(expected);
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
