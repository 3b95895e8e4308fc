// @module-tag quick
import { expect, test } from "vitest";
import { KnownBlocks } from "./known-blocks.ts";

test("a block is known only at its own address and with its checksum, across chunks", () => {
  const addresses = [1, 2, 4095, 4096, 4097, 4098, 8192, 8193, 3 * 4096 + 1];
  const refOf = (address: number, last = 4) => Uint32Array.of(address, 1, 2, 3, last);
  for (const added of addresses) {
    const known = new KnownBlocks();
    known.add(refOf(added));
    expect(addresses.filter((address) => known.has(refOf(address)))).toEqual([added]);
    expect(known.has(refOf(added, 5))).toBe(false);
  }
});
