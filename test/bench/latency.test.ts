// @module-tag quick
/** The parts of the benchmark `latency` that judge: its checks of the books, its volume and its table. */
import { expect, onTestFinished, test } from "vitest";
import { tableOf } from "../../bench/latency/figures.ts";
import { Wallets } from "../../bench/latency/wallets.ts";
import { Volume } from "../../bench/mix/volume.ts";
import { openBooks } from "../../src/books/index.ts";

test("reads, posts and the last check notice an answered deposit that is missing", async () => {
  const books = await openBooks(":memory:");
  onTestFinished(() => books.close());
  const wallets = new Wallets();
  await wallets.create(books);
  await wallets.check(books);
  const deposit = wallets.deposit();
  await wallets.count(deposit, 1, async () => {});
  await expect(wallets.read(books, deposit.wallet)).rejects.toThrow("has 1, not 2 to 2");
  await expect(wallets.post(books)).rejects.toThrow("out of order");
  await expect(wallets.check(books)).rejects.toThrow(deposit.wallet.name);
});

test("a volume takes writes in parallel up to its limit, which reads and large writes use up too", () => {
  const volume = new Volume();
  volume.limits = { writeMs: 2, iops: 1000 };
  const ends = Array.from({ length: 7 }, () => volume.endMs("write", 4096, 100));
  expect(ends).toEqual([102, 102, 102, 102, 102, 103, 104]);
  expect(volume.endMs("read", 4096, 100)).toBe(103);
  expect(volume.endMs("write", 2 ** 20, 100)).toBe(109);
  expect(volume.writes).toBe(11);
});

test("the table has the medians of both builds", () => {
  const rounds = (...all: number[]) =>
    all.map((p50) => ({ load: "a", p50, p99: 2 * p50, writesPerSecond: 10 * p50 }));
  const [, row] = tableOf([rounds(9, 1, 2), rounds(4, 5, 3)]).split("\n");
  expect(row!.replace(/ +/g, " ")).toBe("a 2.00 4.00 20 4.00 8.00 40");
});
