/**
 * All pages of a general ledger have the figures of its first page's moment, and each has the titles of its own. The list
 * keeps titles from page to page, which must never show.
 */
import { EventEmitter, once } from "node:events";
import * as fc from "fast-check";
import { expect, onTestFinished, test, vi } from "vitest";
import { type Books, type GeneralLedgerEntry, openBooks } from "../../src/books/index.ts";
import { Channel } from "../../src/books/transport/channel.ts";
import { levelLatest, levelServed } from "../../src/core/format-level.ts";
import { ItemKind } from "../../src/protocol/books/format.ts";
import { Host } from "./seeds/network.ts";
import { World } from "./seeds/world.ts";
import { ada, all, bob, chart, fees, line, openShop } from "./shop.ts";

const names = ["bank", ada, bob, fees];
const lines = [line("bank", ada, 1), line("bank", bob, 2), line("bank", fees, 3)];

const postSome = (books: Books, count: number) =>
  Promise.all(
    Array.from({ length: count }, (_, at) => books.post(`e${at}`, { date: "2024-02-01", lines })),
  );

const titlesOf = (entries: GeneralLedgerEntry[], name: string) =>
  entries.flatMap(({ postings }) =>
    postings.flatMap(({ account, title }) => (account === name ? [title] : [])),
  );

const withoutTitles = (entries: GeneralLedgerEntry[]) =>
  entries.map((entry) => ({
    ...entry,
    postings: entry.postings.map(({ title: _, ...posting }) => posting),
  }));

function spyOnReads() {
  const spy = vi.spyOn(Channel.prototype, "read");
  onTestFinished(() => spy.mockRestore());
  return spy;
}

const change = fc.oneof(
  fc.record({ name: fc.constantFrom(...names), title: fc.constantFrom("A", "B", "C", null) }),
  // A page looks at the 64 newest settings, so these numbers push a change of a title to either side of that border.
  fc.record({ opens: fc.constantFrom(1, 61, 62, 63, 64, 65, 130) }),
  fc.record({ updates: fc.constantFrom(1, 70) }),
  fc.record({ reverses: fc.nat(5) }),
);

test.each([levelServed.number, levelLatest.number])(
  "at level %i, changes between pages reach the titles and nothing else",
  async (levelMax) => {
    const { ledger } = await openShop(":memory:", { levelMax });
    let run = 0;
    const steps = fc.array(fc.array(change, { maxLength: 3 }), { minLength: 6, maxLength: 6 });
    const property = fc.property(steps, fc.boolean(), async (between, isPast) => {
      const book = `book${++run}`;
      const books = await openBooks(ledger, { book, chart });
      const other = await openBooks(ledger, { book });
      const knownAt = (await postSome(books, 6)).at(-1)!.recorded;
      const figures = withoutTitles(await all(books.generalLedger()));
      await other.update(ada, { title: "First" });
      const titles = new Map<string, string | undefined>([[ada, "First"]]);
      const list = books.generalLedger(isPast ? { knownAt } : {});
      const seen: GeneralLedgerEntry[] = [];
      let after: string | undefined;
      let keys = 0;
      for (const changes of between) {
        const page = await list.page({ after, limit: 1 });
        for (const { account, title } of page.items[0]!.postings)
          expect([account, title]).toEqual([account, titles.get(account)]);
        seen.push(...page.items);
        after = page.next;
        for (const one of changes) {
          const key = `k${++keys}`;
          if ("name" in one) {
            await other.update(one.name, { title: one.title });
            titles.set(one.name, one.title ?? undefined);
          } else if ("opens" in one) {
            const opening = Array.from({ length: one.opens }, (_, at) =>
              line("bank", `wallets:${key}-${at}`, 1),
            );
            await other.post(key, { date: "2024-02-01", lines: opening });
          } else if ("updates" in one) {
            for (let at = 0; at < one.updates; at += 1)
              await other.update("wallets:busy", { title: `${key} ${at}` });
          } else {
            await other.post(key, {
              reverses: `e${one.reverses}`,
              lines: [line(fees, "bank", 0.1)],
            });
          }
        }
      }
      expect(after).toBeUndefined();
      expect(withoutTitles(seen)).toEqual(figures);
    });
    await fc.assert(property, { seed: 1, numRuns: 15 });
  },
);

test("a list looks a title up again only after its name has changed", async () => {
  const { books } = await openShop();
  await postSome(books, 4);
  const list = books.generalLedger({ from: "2024-02-01" });
  const spy = spyOnReads();
  let after: string | undefined;
  const lookupsOfPage = async (): Promise<unknown[]> => {
    spy.mockClear();
    after = (await list.page({ after, limit: 1 })).next;
    return spy.mock.calls.flatMap(([{ kind, text }]) =>
      kind === ItemKind.readSettings ? text : [],
    );
  };
  expect(await lookupsOfPage()).toEqual(names);
  await books.post("new", { lines: [line("bank", "wallets:new", 1)] });
  expect(await lookupsOfPage()).toEqual([]);
  await books.update(bob, { title: "Bob" });
  expect(await lookupsOfPage()).toEqual([bob]);
  expect(await lookupsOfPage()).toEqual([]);
});

test("a slow page leaves no outdated title for the pages that have overtaken it", async () => {
  const { books } = await openShop();
  await postSome(books, 4);
  const list = books.generalLedger();
  const { next: after } = await list.page({ limit: 1 });
  const { read } = Channel.prototype;
  const steps = new EventEmitter();
  const spy = spyOnReads().mockImplementation(async function (this: Channel, query, limits) {
    const page = await read.call(this, query, limits);
    if (query.text !== bob) return page;
    steps.emit("answered");
    await once(steps, "released");
    return page;
  });
  const slow = list.page({ after, limit: 1 });
  await once(steps, "answered");
  spy.mockRestore();
  await books.update(bob, { title: "Bob" });
  expect(titlesOf((await list.page({ after, limit: 1 })).items, bob)).toEqual(["Bob"]);
  steps.emit("released");
  expect(titlesOf((await slow).items, bob)).toEqual([undefined]);
  expect(titlesOf((await list.page({ after, limit: 1 })).items, bob)).toEqual(["Bob"]);
});

test("a list that begins again after a restore has none of the lost titles", async () => {
  const world = new World(1);

  async function script(): Promise<void> {
    await world.sleep(3000);
    const books = await openBooks(world.connect(new Host(1000)).client as never, { chart });
    await books.post("one", { lines });
    const backup = await world.backUp();
    await books.update(ada, { title: "Lost" });
    const list = books.generalLedger();
    expect(titlesOf(await all(list), ada)).toEqual(["Lost"]);
    world.restore(backup, true);
    expect(titlesOf(await all(list), ada)).toEqual([undefined]);
  }
  await world.run(script()).finally(() => world.end());
});
