/** The loads of the benchmarks `old-ledger` and `shapes` on small books, their checks, and the volume's counts. */
import { expect, onTestFinished, test } from "vitest";
import { Volume } from "../../bench/mix/volume.ts";
import { History, take } from "../../bench/old-ledger/history.ts";
import { afterStart, beside, warm } from "../../bench/old-ledger/loads.ts";
import { inLists, postList, shapes, Till } from "../../bench/shapes/till.ts";
import { openBooks } from "../../src/books/index.ts";

async function emptyBooks() {
  const books = await openBooks(":memory:");
  onTestFinished(() => books.close());
  return books;
}

test("every call on an old ledger gets its answer, and a refund that was not booked is noticed", async () => {
  const books = await emptyBooks();
  const history = new History(4000);
  await history.create(books);
  for (const [, call] of Object.values({ ...afterStart, ...warm, ...beside }))
    await call(books, history);
  await history.check(books);
  history.refund(take(history.purchases));
  await expect(history.check(books)).rejects.toThrow("EUR");
});

test("every shape gets its status, and a sale that was not booked is noticed", async () => {
  const books = await emptyBooks();
  const till = new Till(50);
  await till.create(books, 50);
  for (const shape of Object.values(shapes)) {
    await shape.prepare?.(books);
    await inLists(
      0,
      50,
      (number) => shape.make(till, number),
      (list) => postList(books, list, shape),
    );
  }
  await till.check(books);
  await expect(postList(books, [till.earlier[0]!])).rejects.toThrow("replayed");
  till.sale();
  await expect(till.check(books)).rejects.toThrow("USD");
});

test("reads that overlap are one wait, and a large one takes as long as its bytes need", () => {
  const volume = new Volume();
  const [first, second] = [volume.countRead(10), volume.countRead(20)];
  first();
  const third = volume.countRead(30);
  third();
  second();
  expect(volume).toMatchObject({ reads: 3, readBytes: 60, waits: 2 });
  volume.limits = { writeMs: 0, readMs: 1, iops: 1000, bytesPerSecond: 1e6 };
  expect(volume.endMs("read", 20_000, 100)).toBe(116);
});
