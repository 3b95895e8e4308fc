// @module-tag quick
import { expect, test } from "vitest";
import type { FeedEvent } from "../../../client/feed/types.ts";
import { chunksOf } from "./rows.ts";

test("rows that fill several chunks are each written once and whole", () => {
  const ids = Array.from({ length: 4000 }, (_, at) => 2n ** 128n - 1n - BigInt(at));
  const events = ids.map((id) => ({ type: "expiry", timestamp: 1000n, data: { id } }) as FeedEvent);
  const chunks = [...chunksOf("expiries", events, 7)];
  expect(chunks.length).toBeGreaterThan(2);
  expect(Buffer.concat(chunks).toString().split("\n")).toEqual([
    ...ids.map((id, at) => `${7 + at}\t1000\t1970-01-01T00:00:00.000001Z\t${id}`),
    "",
  ]);
});
