/** A ledger in memory inside a user's test: with the option `now`, a faked `Date`, or fake timers. */
import { existsSync } from "node:fs";
import { join } from "node:path";
import { afterAll, afterEach, expect, test, vi } from "vitest";
import { type Books, openBooks } from "../../src/books/index.ts";
import { TransferFlags } from "../../src/client/records.ts";
import { openLedger } from "../../src/embedded/ledger.ts";
import { makeAccount, makeTransfer } from "../reference/make.ts";
import { cleanUp, temporaryFolder } from "../support/processes/server.ts";

afterAll(cleanUp);
afterEach(() => {
  vi.useRealTimers();
  vi.restoreAllMocks();
});

const startMs = Date.parse("2025-03-31T10:00:00Z");
const dayMs = 86_400_000;
const chart = {
  zone: "UTC",
  currencies: { EUR: 2 },
  accounts: { bank: { type: "asset" }, "wallets:*": { type: "liability" } },
} as const;
const lines = [{ debit: "wallets:ines", credit: "bank", amount: "1.00 EUR" }];
const hold = { hold: { seconds: 900 }, lines };
const held = async (books: Books) => (await books.balance("wallets:ines", "EUR")).held;

async function withClock() {
  const clock = { ms: startMs };
  const ledger = await openLedger(":memory:", { now: () => clock.ms });
  const books = await openBooks(ledger);
  await books.define(chart);
  return { clock, ledger, books };
}

test("dates follow the clock, and entries keep their order while it stands", async () => {
  let ms = startMs;
  const books = await openBooks(":memory:", { now: () => ms });
  await books.define(chart);
  const [first, second] = [await books.post("a", { lines }), await books.post("b", { lines })];
  for (const { date, recorded } of [first, second])
    expect([date, recorded.slice(0, 23)]).toEqual(["2025-03-31", "2025-03-31T10:00:00.000"]);
  expect(first.recorded < second.recorded).toBe(true);
  ms += 400 * dayMs + 0.5;
  const { date, recorded } = await books.post("c", { lines });
  expect([date, recorded.slice(0, 23)]).toEqual(["2026-05-05", "2026-05-05T10:00:00.000"]);
  await books.close();
});

test("a hold expires in the very millisecond of its deadline, before a read or a write", async () => {
  const { clock, ledger, books } = await withClock();
  for (const next of ["read", "write"]) {
    // Settlements take many nanoseconds, which the deadline below then includes.
    for (let index = 0; index < 20; index += 1) {
      await books.post(`${next}-${index}`, hold);
      await books.post(`${next}-${index}-end`, { settles: `${next}-${index}` });
    }
    await books.post(next, hold);
    clock.ms += 899_999;
    expect(await held(books)).toBe("1.00 EUR");
    clock.ms += 1;
    if (next === "write")
      await expect(books.post("late", { settles: next })).rejects.toMatchObject({
        code: "hold_expired",
      });
    expect(await held(books)).toBe("0.00 EUR");
  }
  await ledger.close();
});

test("a hold expires on time after a thousand writes at one moment", async () => {
  const { clock, ledger, books } = await withClock();
  for (let count = 0; count < 1100; count += 1) await books.post(`${count}`, { lines: [] });
  await books.post("cart", hold);
  clock.ms += 899_990;
  expect((await books.entry("cart"))!.state).toBe("held");
  clock.ms += 10;
  expect((await books.entry("cart"))!.state).toBe("expired");
  await ledger.close();
});

test("more holds than one pulse takes all expire before the next call", async () => {
  const { clock, ledger, books } = await withClock();
  await Promise.all(Array.from({ length: 5000 }, (_, index) => books.post(`cart-${index}`, hold)));
  clock.ms += dayMs;
  expect(await held(books)).toBe("0.00 EUR");

  await ledger.createAccounts([makeAccount(1n), makeAccount(2n)]);
  const pending = { flags: TransferFlags.pending, timeout: 60 };
  for (let from = 1; from < 18_000; from += 6000) {
    const ids = Array.from({ length: 6000 }, (_, index) => BigInt(from + index));
    await ledger.createTransfers(ids.map((id) => makeTransfer(id, 1n, 2n, 1n, pending)));
  }
  const debitsPending = async () => (await ledger.lookupAccounts([1n]))[0]!.debits_pending;
  expect(await debitsPending()).toBe(18_000n);
  clock.ms += 60_000;
  expect(await debitsPending()).toBe(0n);
  await ledger.close();
});

test("a call keeps its time when the clock jumps before it is executed", async () => {
  let ms = startMs;
  // Each answer moves the clock by a month.
  const onRequest = (): void => {
    ms += 30 * dayMs;
  };
  const ledger = await openLedger(":memory:", { now: () => ms, onRequest });
  const all = await Promise.all(["a", "b", "c"].map((book) => openBooks(ledger, { book })));
  for (const books of all) await books.define(chart);
  for (const { date, recorded } of await Promise.all(
    all.map((books) => books.post("a", { lines })),
  ))
    expect(recorded.slice(0, 10)).toBe(date);
  await ledger.close();
});

test("after the first write, a clock that goes back is not followed, with one warning", async () => {
  const warn = vi.spyOn(process, "emitWarning").mockImplementation(() => {});
  const { clock, ledger, books } = await withClock();
  clock.ms -= 30 * dayMs;
  for (const key of ["a", "b"]) expect((await books.post(key, { lines })).date).toBe("2025-03-31");
  expect(warn.mock.calls).toEqual([
    [expect.stringMatching(/went back to 2025-03-01.* stays at 2025-03-31/), "PacioliWarning"],
  ]);
  clock.ms = startMs + dayMs;
  expect((await books.post("c", { lines })).date).toBe("2025-04-01");
  await ledger.close();
});

test("a reading that is no time fails its call, and nothing else", async () => {
  const { clock, ledger, books } = await withClock();
  for (const wrong of [Number.NaN, -1, 1e18, new Date(), "5", 5n, undefined]) {
    clock.ms = wrong as number;
    const calls = [
      books.post("a", { lines }),
      held(books),
      ledger.lookupAccounts([1n]),
      openBooks(":memory:", { now: () => clock.ms }),
    ];
    await Promise.all(
      calls.map((call) => expect(call).rejects.toThrow("now must return milliseconds")),
    );
  }
  clock.ms = startMs;
  expect(await books.post("a", { lines })).toMatchObject({ date: "2025-03-31", replayed: false });
  await ledger.close();
});

test("now must be a function, and is refused for a file", async () => {
  await expect(openBooks(":memory:", { now: 5 as never })).rejects.toThrow(
    "now must be a function",
  );
  const path = join(temporaryFolder(), "books.pacioli");
  for (const open of [openBooks, openLedger])
    await expect(open(path, { now: Date.now })).rejects.toThrow('now is only for ":memory:"');
  expect(existsSync(path)).toBe(false);
});

test.each(["1970-01-01", "2000-02-01", "2200-01-01"])(
  "a faked Date is followed to %s, also if it is set after opening",
  async (day) => {
    const books = await openBooks(":memory:");
    vi.setSystemTime(day);
    await books.define(chart);
    const { date, recorded } = await books.post("a", { lines });
    expect([date, recorded.slice(0, 10)]).toEqual([day, day]);
    await books.close();
  },
);

test("a mock of Date.now that returns nothing leaves the real time", async () => {
  const beforeMs = Date.now();
  const ledger = await openLedger(":memory:");
  vi.spyOn(Date, "now").mockReturnValue(undefined as never);
  const [created] = await ledger.createAccounts([makeAccount(1n)]);
  expect(Number(created!.timestamp / 1_000_000n)).toBeGreaterThan(beforeMs - dayMs);
  await ledger.close();
});

test.each(["before", "after"])(
  "timers that are faked %s loading need no advancing",
  async (when) => {
    vi.resetModules();
    const load = async () => (await import("../../src/books/index.ts")).openBooks(":memory:");
    if (when === "after") await (await load()).close();
    vi.useFakeTimers({ now: startMs });
    const books = await load();
    await books.define(chart);
    await books.post("cart", hold);
    const events = books.events();
    while ((await events.next()).value?.type !== "entry");
    // The feed has reached its end, and pauses.
    const expiry = events.next();
    vi.setSystemTime(startMs + 900_000);
    expect((await expiry).value).toMatchObject({
      timestamp: expect.stringContaining("2025-03-31T10:15"),
    });
    expect(await held(books)).toBe("0.00 EUR");
    await books.close();
    expect(vi.getTimerCount()).toBe(0);
  },
  60_000,
);
