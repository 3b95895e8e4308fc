// @module-tag quick
import * as fc from "fast-check";
import { expect, test } from "vitest";
import { headerSize } from "../../core/limits.ts";
import { frame } from "../../wire/header.ts";
import { HeaderScanner } from "./header-scanner.ts";

/** Every byte is the message's number, except for its size. */
function message(number: number, bodySize: number): Buffer {
  const bytes = Buffer.alloc(headerSize + bodySize, number);
  bytes.writeUInt32LE(bytes.length, frame.at.size);
  return bytes;
}

const bodySizes = fc.array(fc.oneof(fc.constant(0), fc.nat(700)), { minLength: 1, maxLength: 8 });
const chunkSizes = fc.array(
  fc.oneof(fc.constantFrom(1, 255, 256, 257), fc.integer({ min: 1, max: 2000 })),
  {
    minLength: 1,
  },
);

test("however a stream is cut, each header is judged once, and no byte of a refused or omitted message passes", async () => {
  await fc.assert(
    fc.property(
      bodySizes,
      chunkSizes,
      fc.nat(12),
      fc.array(fc.nat(12)),
      (sizes, cuts, refused, omitted) => {
        const messages = sizes.map((size, number) => message(number, size));
        const stream = Buffer.concat(messages);
        const judged: number[] = [];
        const scanner = new HeaderScanner(({ bytes }) => {
          judged.push(bytes[0]!);
          return bytes[0] !== refused && (!omitted.includes(bytes[0]!) || "omit");
        });
        const parts: Uint8Array[] = [];
        for (let at = 0, turn = 0; at < stream.length; turn += 1) {
          const end = at + cuts[turn % cuts.length]!;
          const part = scanner.scan(stream.subarray(at, end));
          if (part === null) break;
          parts.push(part);
          at = end;
        }
        expect(judged).toEqual([...sizes.keys()].slice(0, refused + 1));
        const passed = Buffer.concat(parts);
        const allowed = Buffer.concat(
          messages.filter((_, at) => at < refused && !omitted.includes(at)),
        );
        expect(passed).toEqual(
          refused < sizes.length ? allowed.subarray(0, passed.length) : allowed,
        );
      },
    ),
  );
});
