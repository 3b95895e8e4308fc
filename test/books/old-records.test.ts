/** Entries that an older format level has booked stay usable. The last release, held at that level, writes them. */
import { join } from "node:path";
import { afterAll, expect, onTestFinished, test } from "vitest";
import { type Books, type NewEntry, openBooks } from "../../src/books/index.ts";
import { lastRelease, releasedLibrary } from "../releases/modules.ts";
import { cleanUp, temporaryFolder } from "../support/processes/server.ts";
import { ada, bob, chart, codeOf, fees, line } from "./shop.ts";

afterAll(cleanUp);

const bonus = `${ada}:bonus`;

/** Ada has 100 USD and a bonus of 5 USD. `raise` closes the old books, and opens their file with this release. */
async function openOld(levelMax: number) {
  const path = join(temporaryFolder(), "old.pacioli");
  const old = await releasedLibrary(lastRelease).openBooks(path, { levelMax });
  onTestFinished(() => old.close());
  await old.define(chart);
  await old.post("top-up", { lines: [line("bank", ada, 100), line("bank", bonus, 5)] });
  async function raise(): Promise<Books> {
    await old.close();
    const books = await openBooks(path);
    onTestFinished(() => books.close());
    return books;
  }
  return { old, raise };
}

async function fresh(books: Books, account: string) {
  return { account, version: (await books.balance(account, "USD")).version };
}

test("the retry of an entry finds the record in which the version of a branch was spread", async () => {
  const { old, raise } = await openOld(5);
  const lines = [line(ada, fees, 1)];
  const list: { key: string; entry: NewEntry }[] = [];
  for (const [names, spread] of [
    [[ada], 2],
    [["wallets"], 2],
    [[ada, bonus], 3],
  ] as const) {
    const key = names.join();
    const entry = { lines, expect: await Promise.all(names.map((name) => fresh(old, name))) };
    expect((await old.post(key, entry)).expect).toHaveLength(spread);
    list.push({ key, entry });
  }
  const books = await raise();
  for (const { key, entry } of list)
    expect(await books.post(key, entry), key).toMatchObject({ replayed: true });
  expect(await books.postMany(list, { atomic: true })).toMatchObject(
    list.map(() => ({ status: "replayed" })),
  );
  const guards = list[0]!.entry.expect!;
  for (const other of [
    { lines: [line(ada, fees, 2)], expect: guards },
    { lines, expect: [await fresh(books, ada)] },
    { lines, expect: [...guards, { account: "bank", min: "999.00 USD" }] },
  ])
    expect(await codeOf(books.post(ada, other))).toBe("key_reused");
});

test.each([5, 6])("a bound of level %i matches its retry, also with a side", async (level) => {
  const { old, raise } = await openOld(level);
  const lines = [line("bank", bob, 10)];
  const bound = { account: bob, max: "50.00 USD" };
  await old.post("bounded", { lines, expect: [bound] });
  const books = await raise();
  await books.post("gift", { lines: [line("bank", `${bob}:bonus`, 400)] });
  for (const guard of [bound, { ...bound, side: "credit" as const }])
    expect(await books.post("bounded", { lines, expect: [guard] })).toMatchObject({
      replayed: true,
    });
  expect(await codeOf(books.post("new", { lines, expect: [bound] }))).toBe("expectation_failed");
});

test("a hold of level 4 takes parts after the raise", async () => {
  const { old, raise } = await openOld(4);
  await old.post("card", { hold: {}, lines: [line("bank", bob, 50)] });
  const books = await raise();
  await books.post("part", {
    settles: "card",
    action: "capture-part",
    lines: [line("bank", bob, 20)],
  });
  expect(await books.balance(bob, "USD")).toMatchObject({
    posted: "20.00 USD",
    held: "0.00 USD",
    incoming: "30.00 USD",
  });
});
