// @module-tag quick
import { expect, test } from "vitest";
import { clusterOption } from "./format-match.ts";

test.each([0n, 7n, 1_000_000n, 2n ** 32n, 12_345_678_901_234_567_890n, 2n ** 128n - 1n])(
  "cluster %s is written as it is given",
  (cluster) => {
    const words = Uint32Array.from([0n, 32n, 64n, 96n], (at) =>
      Number((cluster >> at) & 0xffff_ffffn),
    );
    expect(clusterOption(words)).toBe(`--cluster=${cluster}`);
  },
);
