/** Books with overlapping patterns and entries in every state, and what the SQL views must say about them. */
import { expect } from "vitest";
import { type Books, type NewEntry, Refused } from "../../src/books/index.ts";
import { Channel } from "../../src/books/transport/channel.ts";
import { undoneLines } from "../../src/books/writes/encode-entry.ts";
import { post } from "../../src/books/writes/post.ts";
import type { ExtendedClient } from "../../src/client/index.ts";
import { senderOf } from "../../src/client/raw-requests.ts";
import { Prng } from "../../src/core/prng.ts";

const accounts = {
  "x:*": { type: "asset" },
  "x:*:*:*": { type: "equity" },
  "x:*:fee": { type: "income" },
  "x:b:*": { type: "liability" },
  "*:tax": { type: "expense" },
  "x:100%s": { type: "expense" },
} as const;
const names = [
  "x:a",
  "x:a:b",
  "x:a:fee",
  "x:a:fee:c",
  "x:b",
  "x:b:fee",
  "x:tax",
  "é'.:tax",
  "x:100%s",
];

/** Round 0 uses only what release 0.2.0 can read. Round 1 also settles and reverses its entries. */
export async function fill(books: Books, seed: number, round: 0 | 1): Promise<void> {
  const random = new Prng(seed + round);
  const pick = <T>(list: readonly T[]): T => list[random.below(list.length)]!;
  const added = `added${round}`;
  await books.define({
    zone: "UTC",
    currencies: { USD: 2, JPY: 0 },
    accounts: { ...accounts, [added]: { type: "income" } },
  });
  await books.update(added, { title: "Unused" });
  await books.update("x:a:fee", round === 0 ? { title: `Fees ${seed}` } : { tags: { a: "b" } });
  await books.update("x:a", { title: round === 0 ? "Removed" : null });
  const lineOf = (index: number, amount: number) => ({
    debit: names[index % names.length]!,
    credit: names[(index + 1) % names.length]!,
    amount: `${amount} ${index % 4 === 0 ? "JPY" : "USD"}`,
  });
  await books.post(`late${round}`, { hold: { seconds: 1 }, lines: [lineOf(1, 1)] });
  const entries: [string, NewEntry][] = [];
  for (let index = 0; index < 80; index += 1) {
    const key = `e${index}`;
    const isHold = index % 2 === 0;
    const lines = [lineOf(index, pick([0, 2, 2])), lineOf(index + 1, pick([0, 1]))];
    if (round === 0) entries.push([key, { lines, hold: isHold ? {} : undefined }]);
    const part = lineOf(index, random.below(3));
    const back = { ...part, debit: part.credit, credit: part.debit };
    const parts = (["capture-part", "release-part", "increase"] as const).map((action) => ({
      action,
      lines: [part],
    }));
    const endings = [{}, { lines: [] }, { lines: [part] }, { hold: {} }];
    const follower = isHold
      ? {
          settles: key,
          ...pick<NewEntry>(
            round === 0 ? endings : [...parts, ...parts, { action: "release" }, {}],
          ),
        }
      : { reverses: key, ...pick([{}, { lines: [back] }, { lines: [back] }]) };
    if (random.chance(0.6)) entries.push([`${key}-${round}`, follower]);
    if (random.chance(0.2)) entries.push([`${key}-${round}-back`, { reverses: `${key}-${round}` }]);
  }
  if (round === 1) entries.push(...refundedItems(random));
  for (const [key, entry] of entries)
    await books.post(key, entry).catch((error) => expect(error).toBeInstanceOf(Refused));
}

/** Orders whose refunds name an item by its memo, or fail to. Most refunds bounce, and some are made again. */
function refundedItems(random: Prng): [string, NewEntry][] {
  const linesOf = (length: number, debit: string, credit: string, amountMax: number) =>
    Array.from({ length }, () => ({
      debit,
      credit,
      amount: `${random.below(amountMax + 1)} USD`,
      memo: ["Lamp", "Chair", "Desk", undefined][random.below(4)],
    }));
  return Array.from({ length: 20 }, (_, at): [string, NewEntry][] => [
    [`items${at}`, { lines: linesOf(4, "x:a", "x:b", 9) }],
    [`items${at}-back`, { reverses: `items${at}`, lines: linesOf(3, "x:b", "x:a", 5) }],
    [
      `items${at}-bounce`,
      { reverses: `items${at}-back`, ...(at % 3 > 0 && { lines: linesOf(1, "x:a", "x:b", 3) }) },
    ],
    [`items${at}-again`, { reverses: `items${at}${["", "-bounce", "-none", "-none"][at % 4]}` }],
  ]).flat();
}

/** As an import posts it. */
export async function addUndone(client: ExtendedClient, book: string): Promise<void> {
  const channel = new Channel(senderOf(client)!, book, "");
  await post(channel, "dropped", { date: "2024-01-20", lines: [] }, undefined, undoneLines);
}

export async function expectViews(
  books: Books,
  name: string,
  sql: (text: string) => Promise<unknown[][]>,
): Promise<void> {
  const entries: unknown[][] = [];
  for await (const { key, state, by, verified, recorded } of books.entries())
    entries.push([key, state, by, verified, recorded.slice(0, 26)]);
  expect(new Set(entries.map(([, state]) => state)).size).toBe(9);
  const recorded = `to_char(recorded at time zone 'UTC', 'YYYY-MM-DD"T"HH24:MI:SS.US')`;
  const details = await sql(
    `select key, state, poster, verified, ${recorded} from entry_details where book = '${name}'`,
  );
  expect(details.sort()).toEqual(entries.sort());

  const left: unknown[][] = [];
  for await (const { key, reversible = [] } of books.entries())
    left.push(...reversible.map(({ amount }, at) => [key, at + 1, amount]));
  const reversible = await sql(
    `select key, line, amount || ' ' || currency from reversible_lines where book = '${name}'`,
  );
  expect(reversible.sort()).toEqual(left.sort());

  const own: unknown[][] = [];
  for (const code of ["USD", "JPY"]) {
    for await (const { account, posted, held, available } of books.balances(code))
      own.push([account, posted, held, available]);
  }
  const money = ["posted", "held", "available"].map((column) => `${column} || ' ' || currency`);
  const balances = await sql(
    `select account, ${money} from account_balances where book = '${name}'`,
  );
  expect(balances.sort()).toEqual(own.sort());

  const expected: unknown[][] = [];
  for await (const account of books.accounts())
    expected.push([account.name, account.type, account.title ?? null, account.tags ?? null]);
  expect(expected).toHaveLength(names.length + 2);
  const named = await sql(
    `select account, type, title, tags from named_accounts where book = '${name}'`,
  );
  expect(named.sort()).toEqual(expected.sort());
}
