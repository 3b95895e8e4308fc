// @module-tag quick
import { expect, test } from "vitest";
import { headerSize, messageSizeMax } from "../../core/limits.ts";
import { Prng } from "../../core/prng.ts";
import { Spool, spoolBytesMin } from "./spool.ts";

test("holds exactly the latest ops that fit, byte for byte", () => {
  const random = new Prng(1);
  const capacity = spoolBytesMin + 12_345;
  const spool = new Spool(capacity);
  const source = Uint8Array.from({ length: 2 * messageSizeMax }, () => random.below(256));
  const kept: Uint8Array[] = [];
  let size = 0;
  for (let op = 500; op < 900; op += 1) {
    const length = [headerSize, messageSizeMax, headerSize + random.below(90_000)][
      Math.min(random.below(12), 2)
    ]!;
    const at = random.below(messageSizeMax);
    spool.append(op, source.subarray(at), length);
    kept.push(source.subarray(at, at + length));
    for (size += length; size > capacity;) size -= kept.shift()!.length;
    const first = op - kept.length + 1;
    expect([first - 1, first, op, op + 1].map((one) => spool.has(one))).toEqual([
      false,
      true,
      true,
      false,
    ]);

    const index = random.below(kept.length);
    const offset = random.below(kept[index]!.length);
    const target = new Uint8Array(1 + random.below(200_000));
    const read = spool.read(first + index, offset, target);
    const expected = Buffer.concat(kept.slice(index)).subarray(offset, offset + target.length);
    expect(expected.equals(target.subarray(0, read))).toBe(true);
    expect(spool.read(first + index, kept[index]!.length, target)).toBe(0);
  }
});

test("the smallest prepares fill it without overrunning its index", () => {
  const spool = new Spool(spoolBytesMin);
  const prepare = new Uint8Array(headerSize);
  const count = spoolBytesMin / headerSize;
  for (let op = 1; op <= 3 * count; op += 1) spool.append(op, prepare.fill(op % 251), headerSize);
  expect([spool.first, spool.last]).toEqual([2 * count + 1, 3 * count]);
  spool.read(spool.first, 0, prepare);
  expect(prepare[0]).toBe(spool.first % 251);
});
