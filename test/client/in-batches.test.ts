// @module-tag quick
import * as fc from "fast-check";
import { expect, test } from "vitest";
import { inBatches } from "../../src/client/in-batches.ts";
import { TransferFlags } from "../../src/client/records.ts";
import { batchEventsMax } from "../../src/client/schema.ts";
import { RequestError } from "../../src/core/request-error.ts";

const { linked, pending } = TransferFlags;

test("a batch is as large as the protocol's largest", () => {
  expect(batchEventsMax).toBe(8189);
});

test("nothing is lost or moved, no chain is cut, and no batch could take the next chain as well", async () => {
  const event = fc.record({ flags: fc.constantFrom(0, 0, linked, linked | pending, pending) });
  await fc.assert(
    fc.property(
      fc.array(event, { maxLength: 60 }),
      fc.integer({ min: 8, max: 20 }),
      (all, size) => {
        // Chains of at most eight.
        const events = all.map(({ flags }, at) => ({ at, flags: at % 8 === 7 ? 0 : flags }));
        const batches = [...inBatches(events, size)];
        expect(batches.flat()).toEqual(events);
        for (const [index, batch] of batches.entries()) {
          expect(batch.length).toBeLessThanOrEqual(size);
          const next = batches[index + 1];
          if (next === undefined) continue;
          expect(batch.at(-1)!.flags & linked).toBe(0);
          const chain = next.findIndex(({ flags }) => (flags & linked) === 0) + 1 || next.length;
          expect(batch.length + chain).toBeGreaterThan(size);
        }
      },
    ),
  );
});

test("a chain that is longer than a batch is refused", () => {
  const chain = [...Array(5).fill({ flags: linked }), { flags: 0 }];
  expect(() => [...inBatches(chain, 5)]).toThrow(RequestError);
  expect([...inBatches(chain, 6)]).toHaveLength(1);
});

test.each([Number.NaN, 0, -1, 1.5, 8190, "5" as never])("a size of %s is refused", (size) => {
  expect(() => inBatches([{ flags: 0 }], size)).toThrow(RangeError);
});

test("a list that is emptied after the first batch is sent as a whole", () => {
  const events = [{ flags: 0 }, { flags: 0 }, { flags: 0 }];
  const sizes: number[] = [];
  for (const batch of inBatches(events, 2)) {
    sizes.push(batch.length);
    events.length = 0;
  }
  expect(sizes).toEqual([2, 1]);
});
