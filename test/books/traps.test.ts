/** A valid call that does less than it seems to keeps its result, and warns once. Correct programs hear nothing. */
import { beforeEach, expect, onTestFinished, test, vi } from "vitest";
import { channelOf, openBook } from "../../src/books/book.ts";
import {
  type Books,
  type ChartPart,
  type NewEntry,
  openBooks,
  RequestError,
} from "../../src/books/index.ts";
import { type SendRequest, senderOf, withSender } from "../../src/client/raw-requests.ts";
import { openLedger } from "../../src/embedded/index.ts";
import { line } from "./shop.ts";

type Accounts = NonNullable<ChartPart["accounts"]>;

const warnings: string[] = [];
let opened = 0;

// Looks then begin when a test moves the clock or closes the books, and never time out by themselves.
beforeEach(() => {
  warnings.length = 0;
  vi.useFakeTimers({ toFake: ["setTimeout", "clearTimeout"] });
  const spy = vi.spyOn(process, "emitWarning");
  spy.mockImplementation((text, ...[, code]: unknown[]) => void warnings.push(`${code} ${text}`));
  return () => {
    spy.mockRestore();
    vi.useRealTimers();
  };
});

const asset = { type: "asset" } as const;
const liability = { type: "liability" } as const;
const usual: Accounts = {
  bank: asset,
  sales: { type: "income" },
  "credit:*": asset,
  "sellers:*": liability,
};

/** A process never repeats a warning's text, which has the book's name. `aside` has the requests of looks. */
async function open(accounts: Accounts = usual) {
  const ledger = await openLedger(":memory:");
  onTestFinished(() => ledger.close());
  const book = `traps${opened++}`;
  const direct = senderOf(ledger)!;
  const world = { aside: 0, answer: direct };
  const send: SendRequest = (request, ...rest) => {
    if (request.scope === undefined || request.scope.book === book) return direct(request, ...rest);
    world.aside += 1;
    return world.answer(request, ...rest);
  };
  const chart = { zone: "UTC", currencies: { USD: 2, EUR: 2 }, accounts };
  const client = withSender(Object.assign(send, direct), {});
  const books: Books = await openBooks(client, { book, chart });
  return {
    books,
    world,
    ofTools: await openBook(ledger, { book }),
    again: () => openBooks(client, { book }),
  };
}

let keys = 0;
const move = (books: Books, debit: string, credit: string, amount = 10) =>
  books.post(`k${keys++}`, { lines: [line(debit, credit, amount)] });
const spend = (books: Books, account = "credit:acme:ada") => move(books, account, "bank");

/** Ends a round of looks while the books stay open. */
async function lookNow(books: Books): Promise<void> {
  vi.advanceTimersByTime(100);
  do await books.chart();
  while (vi.getTimerCount() > 0);
}

async function expectWarning(books: Books, pattern: RegExp | null): Promise<void> {
  await books.close();
  expect(warnings).toEqual(pattern === null ? [] : [expect.stringMatching(pattern)]);
}

const ways: [string, (books: Books, entry: NewEntry) => Promise<unknown>][] = [
  ["post", (books, entry) => books.post("trap", entry)],
  [
    "post with a signal",
    (books, entry) => books.post("trap", entry, { signal: new AbortController().signal }),
  ],
  ["postMany", (books, entry) => books.postMany([{ key: "trap", entry }])],
  [
    "an atomic list",
    (books, entry) =>
      books.postMany(
        [
          { key: "other", entry: { lines: [] } },
          { key: "trap", entry },
        ],
        { atomic: true },
      ),
  ],
];

const onNothing = /^PACIOLI_GUARD_ON_NOTHING .* guard on credit:Acme cannot apply/;
const card = { lines: [line("credit:acme:ada", "bank", 10)] };
const misspelt = { ...card, expect: [{ account: "credit:Acme", max: "1 USD" }] };

async function oweBelow(books: Books): Promise<void> {
  await move(books, "bank", "sellers:bob", 100);
  await move(books, "sellers:bob:disputes", "bank", 30);
}

test.each(ways)("%s books each trap, and warns of it", async (_, post) => {
  for (const [prepare, entry, pattern] of [
    [async (_: Books) => {}, misspelt, onNothing],
  ] as const) {
    const { books } = await open();
    await prepare(books);
    expect(warnings).toEqual([]);
    await post(books, entry);
    expect(await books.entry("trap")).toMatchObject({ state: "posted" });
    await expectWarning(books, pattern);
    warnings.length = 0;
  }
});

const guarded = (guard: object) => ({ ...card, expect: [{ account: "credit:acme", ...guard }] });

test.each<[string, NewEntry, RegExp | null]>([
  ["a guard on its branch", guarded({ max: "99 USD" }), null],
  ["a guard on another account in use", guarded({ account: "sellers:bob", min: "1 USD" }), null],
  ["a guard against a first debt", guarded({ account: "credit:loans", max: "0 USD" }), null],
  ["a misspelt guard of zero", guarded({ account: "credit:Acme", max: "0 USD" }), onNothing],
  ["a guard in another currency", guarded({ max: "1 EUR" }), /no account in EUR/],
  ["an exact guard on a parent", guarded({ max: "1 USD", exact: true }), /omit exact/],
])("an entry with %s", async (_, entry, pattern) => {
  const { books } = await open();
  await oweBelow(books);
  await books.post("trap", entry);
  await expectWarning(books, pattern);
});

test("a book warns once of a kind, a process once of a text, and our tools never", async () => {
  const { books, world, ofTools, again } = await open();
  const other = guarded({ account: "credit:Other", max: "1 USD" });
  await ofTools.post("tool", other);
  await ofTools.close();
  await books.post("first", misspelt);
  await lookNow(books);
  await books.post("second", other);
  await books.close();
  expect(world.aside).toBe(1);
  const reopened = await again();
  await reopened.post("third", misspelt);
  await expectWarning(reopened, onNothing);
});

test("ordinary entries and replays cause no look, and many doubts share one request", async () => {
  const { books, world, ofTools } = await open({
    ...usual,
    "sellers:*": { ...liability, min: "0" },
  });
  await ofTools.post("replayed", misspelt);
  await books.post("replayed", misspelt);
  await move(books, "bank", "sellers:bob:cards");
  await books.post("guarded", { ...guarded({ max: "99 USD" }), hold: {} });
  await books.post("capture", { settles: "guarded" });
  expect(vi.getTimerCount()).toBe(0);
  const entries = Array.from({ length: 3000 }, (_, at) => ({
    key: `${at}`,
    entry: guarded({ account: `sellers:${at}`, min: "0 USD" }),
  }));
  await ofTools.postMany(
    entries.map(({ key }) => ({
      key: `open ${key}`,
      entry: { lines: [line("bank", `sellers:${key}`, 1)] },
    })),
  );
  await books.postMany(entries);
  expect(world.aside).toBe(0);
  await expectWarning(books, null);
  expect(world.aside).toBe(1);
});

test("a look gives way to open calls, but not for ever", async () => {
  const { books, world } = await open();
  await books.post("trap", misspelt);
  await channelOf(books).calls.during(async () => {
    vi.advanceTimersByTime(5000);
    await books.chart();
    expect(world.aside).toBe(0);
    await lookNow(books);
    expect(warnings).toEqual([expect.stringMatching(onNothing)]);
  });
});

test("a client stops looking when its budget is spent", async () => {
  const clock = vi.spyOn(performance, "now").mockReturnValue(performance.now());
  onTestFinished(() => clock.mockRestore());
  const { books, world } = await open();
  await oweBelow(books);
  for (let at = 0; at < 260; at += 1) {
    await books.post(`${at}`, guarded({ account: "sellers:bob", min: "1 USD" }));
    await lookNow(books);
  }
  expect(world.aside).toBe(231);
});

test("a look that fails or gets no answer disturbs no call, and does not hold up close", async () => {
  const { books, world } = await open();
  world.answer = () => Promise.reject(new RequestError("ERR_FORBIDDEN", "none", ""));
  await books.post("first", misspelt);
  await lookNow(books);
  world.answer = (_, onQueued) =>
    new Promise((_, reject) => {
      onQueued?.({
        mayExecute: () => true,
        abandon: () => reject(new RequestError("ERR_TIMEOUT")),
      });
    });
  await books.post("second", misspelt);
  vi.advanceTimersByTime(100);
  const [before] = await Promise.all([books.balance("credit", "USD"), spend(books)]);
  expect([before.posted, world.aside]).toEqual(["20.00 USD", 2]);
  const closed = books.close();
  vi.advanceTimersByTime(1100);
  await closed;
  expect(warnings).toEqual([]);
});

const earnings = { "sellers:*:earnings": liability };

test.each<[Accounts, Accounts, string[] | undefined]>([
  [earnings, { "sellers:*:owes": asset }, ["sellers", "sellers:*"]],
  [earnings, { "sellers:ada:owes": asset }, ["sellers", "sellers:ada"]],
  [{ "sellers:ada:earnings": liability }, { "sellers:*:owes": asset }, ["sellers", "sellers:ada"]],
  [{ ...earnings, "sellers:bob:owes": asset }, { "sellers:*:owes": asset }, ["sellers:*"]],
  [{ ...earnings, sellers: liability }, { "sellers:*:owes": asset }, ["sellers:*"]],
  [earnings, { "sellers:*:tips": { type: "income" } }, undefined],
  [earnings, { "new:owes": asset, "new:earnings": liability }, undefined],
  [{ ...earnings, "sellers:*:owes": asset }, { "sellers:*:loan": asset }, undefined],
])(
  "a dry run on %j with %j names the branches that need a side",
  async (old, accounts, needSide) => {
    const { books } = await open(old);
    expect((await books.define({ accounts }, { dryRun: true })).needSide).toEqual(needSide);
    expect(await books.define({ accounts })).not.toHaveProperty("needSide");
    await expectWarning(books, null);
  },
);
