import { expect, onTestFinished, test } from "vitest";
import { type Books, type Entry, openBooks } from "../../src/books/index.ts";
import { fillDemo } from "../../src/tools/demo/marketplace.ts";

test("the demo completes an interrupted year, and then changes nothing", async () => {
  const books = await openBooks(":memory:");
  onTestFinished(() => books.close());
  let left = 500;
  const post: Books["post"] = (key, entry) =>
    left-- > 0 ? books.post(key, entry) : Promise.reject(new Error("interrupted"));
  await expect(fillDemo({ ...books, post })).rejects.toThrow("interrupted");
  await fillDemo(books);
  await fillDemo({ ...books, post });

  const entries: Entry[] = [];
  for await (const entry of books.entries()) entries.push(entry);
  expect(new Set(entries.map(({ date }) => date)).size).toBe(365);
  expect(new Set(entries.map(({ state }) => state))).toEqual(
    new Set(["posted", "held", "settled", "released", "partly_reversed", "reversed", "adjusted"]),
  );
  const backdated = entries.filter((entry, at) => entry.recorded > entries[at + 1]?.recorded);
  expect(new Set(backdated.map(({ tags }) => tags?.["kind"]))).toEqual(new Set(["hosting"]));
  for (const currency of ["USD", "EUR"])
    expect((await books.report("income", currency)).netIncome).toMatch(/^[1-9]/);
});
