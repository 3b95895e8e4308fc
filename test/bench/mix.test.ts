// @module-tag quick
/** The parts of the benchmark `mix` that judge: its check of the books, and its table. */
import { expect, onTestFinished, test } from "vitest";
import { type Figures, type Phase, tableOf } from "../../bench/mix/figures.ts";
import { post, Shop } from "../../bench/mix/shop.ts";
import { openBooks } from "../../src/books/index.ts";

test("a shop notices a purchase that was not booked", async () => {
  const books = await openBooks(":memory:");
  onTestFinished(() => books.close());
  const shop = new Shop(3);
  await shop.create(books);
  const entry = shop.purchase();
  await expect(shop.check(books)).rejects.toThrow("EUR");
  await post(books, entry);
  await shop.check(books);
});

test("the table has the medians of each phase, and the median of the ratios to the other build", () => {
  const others = { callerUs: 7, replicasUs: null, callsPerRequest: null, writtenBytes: null };
  const rounds = (phase: Phase, ...rates: number[]): Figures[] =>
    rates.map((perSecond) => ({ load: "a", phase, perSecond, writesPerSecond: null, ...others }));
  const table = tableOf(
    [...rounds("warm", 90, 10, 30), ...rounds("cold", 1)],
    [...rounds("cold", 2), ...rounds("warm", 20, 5, 21)],
  );
  expect(table.replace(/ +/g, " ").split("\n").slice(1, -1)).toEqual([
    "a warm 2.00 30 7 90 10 30",
    " against 20 7 20 5 21",
    "a cold 0.50 1 7 1",
    " against 2 7 2",
  ]);
});
