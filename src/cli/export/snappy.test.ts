import { snappyUncompress } from "hyparquet";
import { expect, test } from "vitest";
import { Prng } from "../../core/prng.ts";
import { putSnappy, snappySizeMax } from "./snappy.ts";

/** Returns the compressed size. */
function roundTrip(input: Uint8Array): number {
  const out = new Uint8Array(snappySizeMax(input.length));
  const size = putSnappy(out, input);
  expect(size).toBeLessThanOrEqual(out.length);
  const back = Buffer.alloc(input.length);
  snappyUncompress(out.subarray(0, size), back);
  expect(back.equals(input)).toBe(true);
  return size;
}

const random = new Prng(1);
const noise = (size: number, range = 256): Uint8Array =>
  Uint8Array.from({ length: size }, () => random.below(range));

test("literals and copies of every length survive", () => {
  for (let size = 0; size < 200; size += 1) {
    const some = noise(size);
    for (const input of [some, noise(size, 1), noise(size, 3), Buffer.concat([some, some])]) {
      roundTrip(input);
    }
  }
  roundTrip(noise(200_000));
  roundTrip(noise(200_000, 10));
});

test("copies reach as far as their distance can say, and no further", () => {
  const mark = noise(8);
  for (const distance of [2047, 2048, 65_535, 65_536]) {
    const size = roundTrip(Buffer.concat([mark, new Uint8Array(distance - 8), mark]));
    expect(size).toBeLessThan(distance / 10);
  }
});
