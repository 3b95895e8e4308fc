/** `pacioli restore --without` on the entries of format level 5. */
import { readFileSync } from "node:fs";
import { afterAll, expect, test } from "vitest";
import type { NewEntry } from "../../src/books/index.ts";
import { ada, bob, codeOf, fees, line, openShop } from "../books/shop.ts";
import { cleanUp } from "../support/processes/server.ts";
import { nightlyTest } from "../support/sweeps.ts";
import { fresh, undo } from "./undo-entries.ts";

afterAll(cleanUp);

const payout = (from: string): NewEntry => ({
  lines: [{ ...line(from, "bank", "all USD"), upTo: from }],
});

test("amounts that were worked out stay as they were booked", async () => {
  const { ledger, books } = await openShop(fresh());
  await books.post("wrong", { lines: [line(ada, bob, 30)] });
  await books.post("hold", { hold: {}, lines: [line(ada, fees, 10)] });
  const entries: Record<string, NewEntry> = {
    split: {
      settles: "hold",
      lines: [{ ...line(ada, fees, 25), upTo: ada, floor: "50 USD" }, line("bank", fees, "rest")],
    },
    payout: payout(ada),
    unrelated: payout("wallets:cy"),
  };
  for (const [key, entry] of Object.entries(entries)) await books.post(key, entry);
  const { version } = await books.balance(ada, "USD");
  const guarded = {
    lines: [{ ...line("bank", ada, 1), memo: "1" }],
    expect: [{ account: ada, version }],
  };
  await books.post("guarded", guarded);

  const undone = await undo(ledger, "key\nwrong");
  expect(undone.changes).toEqual([
    "removed wrong",
    "saw_other_balance split",
    "saw_other_balance payout",
    "saw_other_balance guarded",
  ]);
  for (const [key, entry] of Object.entries(entries)) {
    const { lines } = (await books.entry(key))!;
    expect(await undone.books.post(key, entry)).toMatchObject({ replayed: true, lines });
  }
  expect(await undone.books.balance(ada, "USD")).toMatchObject({ posted: "31.00 USD" });
});

nightlyTest(
  "a payout that lacks its money fails, and is saved with its amount; a forced entry stays",
  async () => {
    const { ledger, books } = await openShop(fresh());
    await books.post("right", { lines: [line("bank", bob, 5)] });
    await books.post("wrong", { lines: [line("bank", bob, 75)] });
    await books.post("payout", payout(bob));
    await books.update(bob, { frozenBelow: true });
    await books.post("chargeback", {
      lines: [line(bob, "bank", 20)],
      force: [{ account: bob, past: ["limits", "frozen"] }],
    });

    const undone = await undo(ledger, "key\nwrong");
    expect(undone.changes).toEqual(["removed wrong", "now_fails payout below_minimum"]);
    expect(await undone.books.balance(bob, "USD")).toMatchObject({ posted: "-15.00 USD" });
    const below = undone.books.post("below", { lines: [line("bank", `${bob}:savings`, 1)] });
    expect(await codeOf(below)).toBe("account_frozen");
    const saved = readFileSync(/now fail are in '(.*?)'/.exec(undone.stdout)![1]!, "utf8");
    expect(JSON.parse(saved.split("\n")[0]!).entry.lines).toEqual([line(bob, "bank", 80)]);
  },
);

nightlyTest(
  "a hold that loses a part holds another amount, and loses the capture of its rest",
  async () => {
    const { ledger, books } = await openShop(fresh());
    const part = (key: string, settles: string, action: NewEntry["action"], amount: number) =>
      books.post(key, { settles, action, lines: [line(ada, fees, amount)] });
    for (const key of ["open", "ended", "small"])
      await books.post(key, { hold: {}, lines: [line(ada, fees, 10)] });
    await part("less", "open", "release-part", 4);
    await part("first", "open", "capture-part", 1);
    await part("shipped", "ended", "release-part", 3);
    await books.post("rest", { settles: "ended", action: "capture" });
    await part("more", "small", "increase", 5);
    await part("tip", "small", "capture-part", 12);
    // Rows as `pacioli books entries` prints them.
    const named = ["less", "shipped", "more"].map((key) => `2026-01-05  ${key}  adjusted`);

    const undone = await undo(ledger, named.join("\n"));
    expect(undone.changes).toEqual([
      "removed less",
      "removed shipped",
      "now_fails rest amount_differs",
      "removed more",
      "now_fails tip exceeds_hold",
      "held_differs open 9.00 USD from wallets:ada to income:fees",
      "held_again ended",
      "held_differs small 10.00 USD from wallets:ada to income:fees",
    ]);
    expect(undone.rows[0]!["content"]).toBe(
      "release-part of 4.00 USD from wallets:ada to income:fees",
    );
    expect(await undone.books.balance(ada, "USD")).toMatchObject({ available: "70.00 USD" });
  },
);

nightlyTest(
  "a release in a locked period is removed, fails with its hold, or keeps its day",
  async () => {
    const { ledger, books } = await openShop(fresh());
    const date = "2024-01-20";
    for (const key of ["kept", "wrong", "other"])
      await books.post(key, { date, hold: {}, lines: [line(ada, fees, 10)] });
    await books.lock({ through: "2024-01-31" });
    await books.post("named", { date, settles: "kept", action: "release" });
    const { version } = await books.balance(ada, "USD");
    const unchanged = { account: ada, currency: "USD", version };
    const guarded = { date, settles: "other", lines: [], expect: [unchanged] };
    await books.post("guarded", guarded);
    await books.post("follows", { date, settles: "wrong", lines: [] });

    const undone = await undo(ledger, "key\nnamed\nwrong");
    expect(undone.changes).toEqual([
      "removed wrong",
      "removed named",
      "saw_other_balance guarded",
      "now_fails follows not_a_hold",
      "held_again kept",
      "locked_period",
    ]);
    expect(await undone.books.entry("named")).toMatchObject({ lines: [] });
    const retry = await undone.books.post("guarded", guarded);
    expect(retry).toMatchObject({ replayed: true, date: "2024-02-01" });
  },
);
