/** Balances and statements that state their side. The oracle is a plain sum over the test's own list of entries. */
import { expect, onTestFinished, test } from "vitest";
import {
  type Books,
  type Line,
  type NewEntry,
  openBooks,
  type Side,
} from "../../src/books/index.ts";
import { type SendRequest, senderOf, withSender } from "../../src/client/raw-requests.ts";
import { Prng } from "../../src/core/prng.ts";
import { openLedger } from "../../src/embedded/index.ts";
import { accountTypes } from "../../src/protocol/books/format.ts";
import { sized, sweep } from "../support/sweeps.ts";
import { codeOf, line, withoutSums } from "./shop.ts";

const sides = ["debit", "credit"] as const;
const dayMs = 86_400_000;
const usd = (amount: number): string => `${(amount + 0).toFixed(2)} USD`;
const dayOf = (ms: number): string => new Date(ms).toISOString().slice(0, 10);

const sellers = {
  "sellers:*:earnings": { type: "liability" },
  "sellers:*:owes": { type: "asset" },
} as const;

async function open(accounts: object = sellers) {
  const clock = { ms: Date.parse("2025-03-10T10:00:00Z") };
  const ledger = await openLedger(":memory:", { now: () => clock.ms });
  onTestFinished(() => ledger.close());
  const books = await openBooks(ledger);
  await books.define({
    zone: "UTC",
    currencies: { USD: 2 },
    accounts: { bank: { type: "asset" }, ...accounts },
  });
  return { books, ledger, clock };
}

/** Each seller has 70 due. Holds would take 1 and 2 from that, and add 4 and 8. */
async function trade(books: Books, names: readonly string[], feeFirst = false): Promise<void> {
  for (let at = 0; at < names.length; at += 50) {
    const each = (lines: (earnings: string, owes: string) => Line[]): Line[] =>
      names
        .slice(at, at + 50)
        .flatMap((name) => lines(`sellers:${name}:earnings`, `sellers:${name}:owes`));
    const sales = each((earnings) => [line("bank", earnings, 100)]);
    const fees = each((_, owes) => [line(owes, "bank", 30)]);
    for (const [step, lines] of (feeFirst ? [fees, sales] : [sales, fees]).entries())
      await books.post(`${names[at]}-${step}`, { lines });
    const lines = each((earnings, owes) => [
      line(earnings, "bank", 1),
      line(owes, "bank", 2),
      line("bank", earnings, 4),
      line("bank", owes, 8),
    ]);
    await books.post(`${names[at]}-held`, { hold: {}, lines });
  }
}

const due = (count: number) => ({
  posted: usd(70 * count),
  held: usd(3 * count),
  available: usd(67 * count),
  incoming: usd(12 * count),
  side: "credit",
});

test.each(["with", "without"])(
  "the first account decides nothing, %s totals of groups",
  async (totals) => {
    if (totals === "without") withoutSums();
    const { books } = await open();
    await trade(books, ["ada"]);
    await trade(books, ["bob"], true);
    for (const name of ["sellers:ada", "sellers:bob"]) {
      expect(await books.balance(name, "USD", { side: "credit" })).toMatchObject(due(1));
      expect(await books.balance(name, "USD", { side: "debit" })).toMatchObject({
        posted: usd(-70),
        held: usd(12),
        available: usd(-82),
        incoming: usd(3),
        side: "debit",
      });
    }
    expect(await codeOf(books.balance("sellers:bob", "USD", { side: null }))).toBe("malformed");
    expect(await books.balance("sellers:eve", "USD", { side: "credit" })).toMatchObject(due(0));
    const { summary } = await books.statement("sellers:eve", "USD", { side: "credit" }).page();
    expect(summary).toMatchObject({ side: "credit", closing: usd(0) });
  },
);

test("a side is a debit or a credit", async () => {
  const { books } = await open();
  for (const side of ["Credit", "", 0, true] as unknown as Side[]) {
    await expect(books.balance("bank", "USD", { side })).rejects.toThrow('"debit" or "credit"');
    expect(await codeOf(books.statement("bank", "USD", { side }).page())).toBe("malformed");
  }
});

test("the ledger's sums and several pages show one moment", async () => {
  const { books, ledger, clock } = await open();
  // One page has 4,096 accounts.
  const names = Array.from({ length: 2100 }, (_, at) => `${at}`);
  await trade(books, names);
  const send = senderOf(ledger)!;
  let requests = 0;
  const interrupted: SendRequest = async (request, onQueued) => {
    const reply = await send(request, onQueued);
    requests += 1;
    const lines = [line("sellers:2099:owes", "bank", 500)];
    await books.post(`between-${clock.ms++}`, { hold: { seconds: 1 }, lines });
    return reply;
  };
  const reader = await openBooks(withSender(Object.assign(interrupted, send), {}));
  await reader.chart();
  const read = async (name: string, at = {}) => {
    clock.ms += 60_000;
    requests = 0;
    expect(await reader.balance(name, "USD", { ...at, side: "credit" })).toMatchObject(due(2100));
    return requests;
  };
  expect(await read("sellers")).toBe(1);
  expect(await read("sellers:*:*")).toBeGreaterThan(2);
  await read("sellers", { knownAt: (await books.entry("2050-held"))!.recorded });
});

test.each(["sellers:ada", "sellers:ada:earnings"])(
  "a cursor of %s continues only with its side",
  async (name) => {
    const { books } = await open();
    await trade(books, ["ada"]);
    await books.post("more", { lines: [line("bank", "sellers:ada:earnings", 5)] });
    const stated = [...sides, undefined];
    for (const own of name === "sellers:ada" ? sides : stated) {
      const { next: after } = await books.statement(name, "USD", { side: own }).page({ limit: 1 });
      for (const side of stated) {
        const code = await codeOf(books.statement(name, "USD", { side }).page({ after }));
        expect(code, `${own} ${side}`).toBe(side === own ? "ok" : "malformed");
      }
    }
  },
);

test("a name with a type counts the holds of both sides, as its guards do", async () => {
  const { books } = await open();
  await books.define({ accounts: { "sellers:ada": { type: "liability" } } });
  await trade(books, ["ada"]);
  for (const at of [{}, { through: "9999-12-31" }]) {
    const { incoming: _, ...stated } = await books.balance("sellers:ada", "USD", {
      ...at,
      side: "credit",
    });
    expect(await books.balance("sellers:ada", "USD", at)).toMatchObject(stated);
  }
});

test("a cursor of 0.2.0 continues on the stated side", async () => {
  const { books } = await open();
  await trade(books, ["ada"]);
  const { next } = await books.statement("bank", "USD").page({ limit: 1 });
  const after = next!.replace(/_[\da-f]{24}$/, "");
  const { items } = await books.statement("bank", "USD", { side: "credit" }).page({ after });
  expect(items).toMatchObject([{ change: usd(30), balance: usd(-70) }]);
});

interface Move {
  readonly debit: string;
  readonly credit: string;
  readonly amount: number;
  readonly date: string;
  readonly ms: number;
}

interface Hold extends Move {
  readonly key: string;
  readonly endMs: number;
  /** What was captured or released. The end of a hold takes everything, also before a part with a later date. */
  readonly taken: Move[];
}

const total = (moves: readonly Move[]): number =>
  moves.reduce((sum, { amount }) => sum + amount, 0);

/** A random chart with random entries. No two entries, deadlines or midnights share a millisecond. */
async function randomBook(random: Prng) {
  const pick = <T>(list: readonly T[]): T => list[random.below(list.length)]!;
  const patterns = ["g:*:a", "g:*:b", "g:*:b:c", ...(random.chance(0.5) ? ["g:1"] : [])];
  const rules = Object.fromEntries(patterns.map((name) => [name, { type: pick(accountTypes) }]));
  const { books, ledger, clock } = await open(rules);
  const names = [
    "bank",
    ...patterns.flatMap((name) => ["1", "2"].map((n) => name.replace("*", n))),
  ];
  const posted: Move[] = [];
  const holds: Hold[] = [];
  const moments: number[] = [];
  for (let step = 0; step < 30; step += 1) {
    clock.ms += 10 + 1000 * random.below(30_000);
    const { ms } = clock;
    const [key, date] = [`${step}`, dayOf(ms - random.below(3) * dayMs)];
    const post = (entry: NewEntry) => books.post(key, { ...entry, date });
    const left = (hold: Hold): number => hold.amount - total(hold.taken);
    const hold = pick(holds.filter((each) => each.endMs > ms && left(each) > 0));
    if (hold !== undefined && hold.date <= date && random.chance(0.4)) {
      const { debit, credit } = hold;
      const isPart = left(hold) > 1 && random.chance(0.6);
      const amount = isPart ? random.range(1, left(hold) - 1) : left(hold);
      const captures = random.chance(0.5);
      const lines = isPart || captures ? [line(debit, credit, amount)] : [];
      const action = captures ? "capture-part" : "release-part";
      await post({ settles: hold.key, lines, ...(isPart && { action }) });
      const move = { debit, credit, amount, date, ms };
      hold.taken.push(isPart ? move : { ...move, amount: Infinity });
      if (captures) posted.push(move);
    } else {
      const debit = pick(names);
      const credit = pick(names.filter((name) => name !== debit));
      const move = { debit, credit, amount: random.range(1, 99), date, ms };
      const lines = [line(debit, credit, move.amount)];
      const seconds = random.range(1, 400_000);
      const isHold = random.chance(0.6);
      await post({ lines, ...(isHold && { hold: { seconds } }) });
      if (isHold) holds.push({ ...move, key, endMs: ms + 1000 * seconds, taken: [] });
      else posted.push(move);
    }
    moments.push(ms + 5);
  }
  return { books, ledger, pick, posted, holds, moments, nowMs: clock.ms };
}

test("a guard with a side bounds exactly the figures of the balance", sweep, async () => {
  for (let seed = 1; seed <= sized(3, 30); seed += 1) {
    const { books, ledger } = await randomBook(new Prng(seed));
    for (const account of ["g", "g:1", "g:2:a", "g:2:b"]) {
      for (const side of sides) {
        const { posted, available, incoming } = await books.balance(account, "USD", { side });
        const [min, max] = [parseFloat(available), parseFloat(posted) + parseFloat(incoming!)];
        const bounds = [
          { min: usd(min), max: usd(max) },
          { min: usd(min + 0.01) },
          { max: usd(max - 0.01) },
        ];
        const codes = bounds.map((bound) => {
          const entry = { lines: [], expect: [{ account, side, ...bound }] };
          return codeOf(books.post("guarded", entry, { dryRun: true }));
        });
        expect(await Promise.all(codes), `seed ${seed}: ${account} ${side}`).toEqual([
          "ok",
          "expectation_failed",
          "expectation_failed",
        ]);
      }
    }
    await ledger.close();
  }
});

test("figures with a side are plain sums over the entries", sweep, async () => {
  for (let seed = 1; seed <= sized(6, 60); seed += 1) {
    // The last third of the seeds has no totals of groups.
    if (seed === sized(5, 41)) withoutSums();
    const random = new Prng(seed);
    const { books, ledger, pick, posted, holds, moments, nowMs } = await randomBook(random);
    for (let question = 0; question < 30; question += 1) {
      const name = pick(["g", "g:1", "g:2", "g:1:b", "g:*", "g:*:b", "*:2"]);
      const exact = name.endsWith(":b") && random.chance(0.5);
      const pattern = new RegExp(`^${name.replace("*", "[^:]+")}${exact ? "$" : "(:|$)"}`);
      const [side, other] = random.chance(0.5) ? sides : (["credit", "debit"] as const);
      const knownMs = random.chance(0.5) ? pick(moments.slice(0, -1)) : undefined;
      const through = random.chance(0.5) ? dayOf(pick(moments) - dayMs) : undefined;
      const knownAt = knownMs === undefined ? undefined : new Date(knownMs).toISOString();
      const at = { side, exact, through, knownAt };
      const what = `seed ${seed}: ${name} ${JSON.stringify(at)}`;

      const counts = ({ ms, date }: Move) => ms <= (knownMs ?? nowMs) && date <= (through ?? date);
      const thenMs = Math.min(knownMs ?? nowMs, through ? Date.parse(through) + dayMs : nowMs);
      const reserved = holds
        .filter(({ ms, endMs }) => ms <= thenMs && thenMs < endMs)
        .map((hold) => ({ ...hold, amount: hold.amount - total(hold.taken.filter(counts)) }))
        .filter(({ amount }) => amount > 0);
      const on = (column: Side, moves: readonly Move[]): number =>
        total(moves.filter((move) => pattern.test(move[column])));
      const net = (moves: readonly Move[]): number => on(side, moves) - on(other, moves);
      const moves = posted.filter(counts);
      expect(await books.balance(name, "USD", at), what).toMatchObject({
        posted: usd(net(moves)),
        held: usd(on(other, reserved)),
        available: usd(net(moves) - on(other, reserved)),
        incoming: usd(on(side, reserved)),
        side,
      });

      if (name.includes("*")) continue;
      const own = moves
        .filter(({ debit, credit }) => pattern.test(debit) || pattern.test(credit))
        .sort((a, b) => a.date.localeCompare(b.date));
      const rows = own.map((move, row) => ({
        change: usd(net([move])),
        balance: usd(net(own.slice(0, row + 1))),
      }));
      const order = pick(["oldest", "newest"] as const);
      const statement = books.statement(name, "USD", { ...at, order });
      const { items, next, summary } = await statement.page({ limit: 2 });
      if (next !== undefined) items.push(...(await statement.page({ after: next })).items);
      expect(items, what).toMatchObject(order === "newest" ? rows.reverse() : rows);
      expect(summary, what).toMatchObject({ side, closing: usd(net(moves)) });
    }
    await ledger.close();
  }
});
