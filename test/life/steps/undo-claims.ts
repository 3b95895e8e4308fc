/**
 * Judges what an undo prints and lists. The list must have exactly the rows of the model (../model/undone.ts). The model
 * does not predict rows about calls whose result stays, so those must only name a call of the right kind.
 */
import { readFileSync } from "node:fs";
import { parse } from "csv-parse/sync";
import type { Life } from "../life.ts";
import { asksAmounts, type Post, type Transfers } from "../model/calls.ts";
import type { Model } from "../model/model.ts";
import { entryName, type Undone } from "../model/undone.ts";
import { countIn, type Printed } from "../world/commands.ts";

/** By the heading that counts them, the rows about transfers (digits) or entries (other names). */
const headings: readonly (readonly [RegExp, RegExp])[] = [
  [/^transfers to remove.*: (\S+)$/m, /^removed \d/],
  [/^entries to remove.*: (\S+)$/m, /^removed \D/],
  [/^booked with them .*: (\S+)$/m, /^removed_with_list/],
  [/^transfers .* now fail: (\S+)$/m, /^now_fails \d/],
  [/^entries .*that now fail.*: (\S+)$/m, /^now_fails \D/],
  [/^holds that are open again: (\S+)$/m, /^held_again \d/],
  [/^holds of books that are open again: (\S+)$/m, /^held_again \D/],
  [/^open holds of books that now hold .*: (\S+)$/m, /^held_differs/],
  [/^locked periods .*: (\S+)$/m, /^locked_period/],
];

/** Call it while `life.model` is the old ledger. Returns whether the list has more than the named calls. */
export function judgeList(life: Life, expected: Undone, printed: Printed): boolean {
  const path = /the whole list is in '(.*)'/.exec(printed.text)?.[1];
  life.check(path !== undefined, "an undo takes the list of mistakes");
  const rows: Record<string, string>[] = parse(readFileSync(path!), { columns: true });
  const statuses = new Map(
    rows.map(({ change, transfer_id, book, key, status }) => [
      [change, transfer_id, book, key].filter(Boolean).join(" "),
      status,
    ]),
  );
  life.checkEqual(rows.length, statuses.size, "an undo lists each change once");
  const allowed = new Set([...expected.rows, ...harmlessRows(life.model)]);
  const extra = [...statuses].filter(([row]) => !allowed.has(row)).map((row) => row.join(" "));
  const lost = extra.filter((row) => /^(removed|now_fails)/.test(row));
  life.check(lost.length === 0, "a call that does not depend on a removed one survives", ...lost);
  life.check(extra.length === 0, "an undo lists only true changes", ...extra);
  const missing = expected.rows.filter((row) => !statuses.has(row));
  life.check(missing.length === 0, "an undo lists every change", ...missing);

  const count = (pattern: RegExp) => [...statuses.keys()].filter((row) => pattern.test(row)).length;
  for (const [heading, pattern] of headings)
    life.checkEqual(countIn(printed, heading), count(pattern), "an undo counts its changes");
  const hasOthers = count(/^(?!removed)/) > 0;
  const saysSame = printed.text.includes("every other event has the same result");
  life.checkEqual(saysSame, !hasOthers, "an undo says truly whether anything else changes");
  const said = countIn(printed, /^accounts whose balances change: (\S+)$/m);
  const changed = changedAccounts(life.model, expected.model);
  life.checkEqual(said, changed, "an undo counts the accounts that change");
  for (const [book, dates] of expected.lockedDates) {
    const { lockedThrough } = life.model.books.get(book)!;
    life.checkEqual(
      rows.find((row) => row["change"] === "locked_period" && row["book"] === book)!["content"],
      `locked through ${lockedThrough}; ${dates.length} of its entries from ${dates[0]} to ${dates.at(-1)} would differ`,
      "an undo says what changes in a locked period",
    );
    life.reach("an undo changes the last locked day", dates.includes(lockedThrough));
  }

  life.reach("an undo drops an entry", count(/^now_fails \D/) > 0);
  life.reach("an undo drops a transfer", count(/^now_fails \d/) > 0);
  life.reach("an entry outlives a balance that it saw", count(/^saw_other/) > 0);
  life.reach("an undo changes a locked period", count(/^locked_period/) > 0);
  life.reach("an undo opens a hold again", count(/^held_again/) > 0);
  life.reach("an undo takes a part from an open hold", count(/^held_differs/) > 0);
  life.reach("an undo drops an entry with asked amounts", expected.dropped.some(asksAmounts));
  life.reach("an undo removes the list of a named entry", count(/^removed_with_list/) > 0);
  life.reach(
    "an undo drops a list",
    expected.dropped.some(({ list }) => list),
  );
  const fails = [...statuses.values()].includes("expectation_failed");
  life.reach(
    "an undo drops an entry that its branch no longer covers",
    fails && expected.dropped.some(({ bound }) => bound),
  );
  const changes = (link: "settles" | "reverses") => expected.changed.some((post) => post[link]);
  life.reach("an undo drops a capture that would take another amount", changes("settles"));
  life.reach("an undo drops a reversal that would take another amount", changes("reverses"));
  return hasOthers;
}

function harmlessRows({ history }: Model): string[] {
  return history.flatMap(({ event, outcome: { status } }) => {
    if (event.kind === "transfers" && status !== "ok")
      return event.chain.map(({ id }) => `stays_rejected ${id}`);
    if (event.kind !== "post") return [];
    if (status !== "ok") return `stays_rejected ${entryName(event)}`;
    return event.guard || asksAmounts(event) ? `saw_other_balance ${entryName(event)}` : [];
  });
}

function changedAccounts(old: Model, now: Model): number {
  const [before, after] = [old.balances(), now.balances()];
  const changed = [...before.keys(), ...after.keys()].filter(
    (id) => before.get(id) !== after.get(id),
  );
  return new Set(changed.map((id) => id.replace(/posted to|debits of|held of/, ""))).size;
}

/** If the command says that a removed entry's key is free, it must be. An empty entry must not find it paid. */
export async function judgeKeyClaim(
  life: Life,
  mistakes: readonly (Post | Transfers)[],
  { text }: Printed,
): Promise<void> {
  const removed = mistakes.find((call) => call.kind === "post");
  if (removed === undefined) return;
  const [answer] = await life.posters[0].send([removed]);
  life.check(
    /keys?\b.* free/.test(text) === (answer!.status !== "key_reused"),
    "an undo says truly whether a key is free",
    `${entryName(removed)}: ${answer!.status}`,
  );
  const { state } = await (await life.posters[0].books(removed.book)).post(removed.key, {
    lines: [],
  });
  life.checkEqual(state, "undone", "an empty entry finds a removed one undone");
}
