/** In past figures, a hold ends at its deadline, although the ledger has recorded that days later. */
import { describe, expect, onTestFinished, test } from "vitest";
import { momentOf } from "../../src/books/calendar.ts";
import { openBooks } from "../../src/books/index.ts";
import { openLedger } from "../../src/embedded/index.ts";
import { momentText } from "../../src/protocol/books/texts.ts";
import { times } from "./items.ts";
import { ada, all, bob, chart, line } from "./shop.ts";

const hour = 3600;
const [friday, saturday, sunday] = ["2025-03-07", "2025-03-08", "2025-03-09"];

/** On Friday noon, Ada reserves 1 for an hour, 20 for a day, and 300 for a week. Nothing runs until Monday. */
async function afterWeekend(hasPart: boolean, carts = 0) {
  const clock = { nowMs: Date.UTC(2025, 2, 7, 11), requests: 0 };
  const ledger = await openLedger(":memory:", {
    now: () => clock.nowMs,
    onRequest: () => {
      clock.requests += 1;
    },
  });
  onTestFinished(() => ledger.close());
  const books = await openBooks(ledger);
  await books.define(chart);
  await books.post("top-up", { lines: [line("bank", ada, 5000)] });
  const hold = (key: string, amount: number, seconds: number) =>
    books.post(key, { hold: { seconds }, lines: [line(ada, bob, amount)] });
  await hold("hour", 1, hour);
  const { recorded } = await hold("day", 20, 24 * hour);
  await hold("week", 300, 7 * 24 * hour);
  await Promise.all(times(carts, (cart) => hold(`${cart}`, 1, 7 * 24 * hour)));
  if (hasPart)
    await books.post("part", { settles: "day", action: "increase", lines: [line(ada, bob, 0)] });
  clock.nowMs += 72 * hour * 1000;
  const deadline = momentOf("recorded", recorded) + 86_400_000_000_000n;
  return { books, clock, before: momentText(deadline - 1n), at: momentText(deadline) };
}

describe.each([
  ["no hold has a part", false],
  ["a hold has a part", true],
])("when %s", (_, hasPart) => {
  test.each([ada, "wallets"])("the balance of %s holds nothing beyond a deadline", async (name) => {
    const { books, before, at } = await afterWeekend(hasPart);
    const questions = [
      [{ through: friday }, 320],
      [{ through: saturday }, 300],
      [{ through: sunday }, 300],
      [{ knownAt: before }, 320],
      [{ knownAt: at }, 300],
      [{ through: friday, knownAt: at }, 320],
      [{ through: saturday, knownAt: before }, 320],
      [{ through: saturday, knownAt: at }, 300],
      // The future is unknown, so these are the present.
      [{ through: "2030-01-01" }, 300],
      [{ knownAt: "2030-01-01T00:00:00Z" }, 300],
    ] as const;
    for (const [when, held] of questions) {
      expect(await books.balance(name, "USD", when), JSON.stringify(when)).toMatchObject({
        held: `${held}.00 USD`,
        available: `${5000 - held}.00 USD`,
      });
    }
  });

  test("an entry is expired from its deadline on, in every list", async () => {
    const { books, before, at } = await afterWeekend(hasPart);
    const openAt = async (knownAt: string) => {
      const filter = { state: "held", knownAt } as const;
      const listed = await all(books.entries(filter));
      expect(await all(books.findEntries({ ...filter, amount: "20" }))).toEqual(
        listed.slice(0, -1),
      );
      return listed.map(({ key }) => key);
    };
    expect(await openAt(before)).toEqual(["day", "week"]);
    expect(await openAt(at)).toEqual(["week"]);
    expect((await books.entry("day", { knownAt: before }))!.state).toBe("held");
    const expired = await books.entry("day");
    expect(expired!.state).toBe("expired");
    expect(await books.entry("day", { knownAt: at })).toEqual(expired);
    expect(await all(books.entries({ knownAt: at }))).toContainEqual(expired);
  });
});

test("a past balance does not fetch the holds that were still running", async () => {
  const { books, clock, at } = await afterWeekend(true, 3000);
  for (const when of [{ through: saturday }, { knownAt: at }]) {
    clock.requests = 0;
    expect((await books.balance(ada, "USD", when)).held).toBe("3300.00 USD");
    expect(clock.requests).toBeLessThanOrEqual(4);
  }
});
