// @module-tag quick
import * as fc from "fast-check";
import { expect, test } from "vitest";
import { putDecimal, putTime } from "./digits.ts";
import { formatTimestamp } from "./timestamps.ts";

function written(value: bigint, put: (out: Uint8Array, words: Uint32Array) => number): string {
  const words = new Uint32Array(BigUint64Array.of(7n, value, value >> 64n).buffer);
  const out = Buffer.alloc(64);
  return out.toString("latin1", 3, put(out, words));
}

/** Around every power of two and of ten, and random ones of every length. */
async function valuesOf(bits: number): Promise<bigint[]> {
  const powers = Array.from({ length: bits + 1 }, (_, exponent) => BigInt(exponent));
  const edges = powers.flatMap((n) => [2n ** n, 10n ** n]).flatMap((n) => [n - 1n, n, n + 1n]);
  const random = await Promise.all(
    powers.map((n) => fc.sample(fc.bigInt(0n, 2n ** n), { numRuns: 50, seed: 1 })),
  );
  return [...edges, ...random.flat()].filter((value) => value < 2n ** BigInt(bits));
}

test.each([1, 2, 4])("integers of %i words are written as bigints are", async (count) => {
  const values = await valuesOf(32 * count);
  const put = (out: Uint8Array, words: Uint32Array): number => putDecimal(out, 3, words, 2, count);
  expect(values.map((value) => written(value, put))).toEqual(values.map(String));
});

test("times are written as the shell writes them", async () => {
  const values = await valuesOf(63);
  const put = (out: Uint8Array, words: Uint32Array): number => putTime(out, 3, words, 2);
  expect(values.map((value) => written(value, put))).toEqual(values.map(formatTimestamp));
});
