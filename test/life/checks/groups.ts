/**
 * What no tool may lose although the ledger does not store it as such: the side of a group, which its first account
 * decides, and which limits of a chart are inherited. A mixed group is also read on its other side.
 */
import { isDeepStrictEqual } from "node:util";
import type { Life } from "../life.ts";
import type { Book } from "../model/book.ts";
import { accountRules, type Currency, guests, isAsset, isMixed, opposite } from "../model/calls.ts";
import { figureOf } from "../world/application.ts";

/** `sales` has postings of its own, and an account below it. */
const lasting = ["guests", ...guests, "sales"];

/** Newcomers count only in the currency that they have used. */
function groupsOf({ balances }: Book, currency: Currency): string[] {
  const newcomers = [...balances.keys()].flatMap((id) =>
    id.endsWith(currency) ? (/^guests:[^:]+/.exec(id) ?? []) : [],
  );
  return [...new Set([...lasting, ...newcomers])];
}

function figuresOf(book: Book, group: string, currency: Currency): string {
  const isIn = (name: string): boolean => name === group || name.startsWith(`${group}:`);
  let first = group === "sales" ? group : undefined;
  let debits = 0;
  for (const { post, state, lines } of book.entries.values()) {
    for (const { debit, credit, amount } of lines.filter((line) => line.currency === currency)) {
      first ??= [debit, credit].find(isIn);
      if (!post?.hold && state !== "adjusted")
        debits += amount * (Number(isIn(debit)) - Number(isIn(credit)));
    }
  }
  if (first === undefined) return "0 undefined";
  return isAsset(first) ? `${debits} debit` : `${-debits} credit`;
}

export async function checkGroups(life: Life): Promise<void> {
  const { auditor, model } = life;
  const check = async (name: string, book: Book, group: string, currency: Currency) => {
    const books = await auditor.books(name);
    const figures = figuresOf(book, group, currency);
    // The library does not guess the side of a mixed group.
    if (isMixed(group) && figures.endsWith("undefined")) return;
    const own = isMixed(group)
      ? ({ side: figures.endsWith("debit") ? "debit" : "credit" } as const)
      : {};
    const [{ posted, side }, { summary }] = await Promise.all([
      books.balance(group, currency, own),
      books.statement(group, currency, own).page({ limit: 1 }),
    ]);
    const subject = `${name}: ${group} ${currency}`;
    const expected = `${subject} ${figures}`;
    life.checkEqual(`${subject} ${figureOf(posted)} ${side}`, expected, "a group keeps its side");
    const closing = `${subject} ${figureOf(summary!.closing)} ${summary!.side}`;
    life.checkEqual(closing, expected, "a statement ends at the balance");
    if (!isMixed(group) || side === undefined) return;
    const other = opposite(side);
    const stated = await books.balance(group, currency, { side: other });
    const branch = book.branch(group, currency);
    life.checkEqual(
      [subject, figureOf(stated.available), figureOf(stated.posted) + figureOf(stated.incoming!)],
      [subject, branch.lowest(other), branch.highest(other)],
      "a balance on a stated side has the figures that a guard bounds",
    );
  };
  await auditor.connected(() =>
    Promise.all(
      [...model.books].flatMap(([name, book]) =>
        [...book.currencies].flatMap((currency) =>
          groupsOf(book, currency).map((group) => check(name, book, group, currency)),
        ),
      ),
    ),
  );
}

export async function checkCharts(life: Life): Promise<void> {
  const { auditor, model } = life;
  for (const name of model.books.keys()) {
    const chart = await auditor.connected(async () => (await auditor.books(name)).chart());
    const isKept = chart?.inherit === true && isDeepStrictEqual(chart.accounts, accountRules);
    life.check(isKept, "a chart inherits as it was defined", JSON.stringify(chart));
  }
}
