/** The books' side of a reconciliation: a name with all accounts below it, as `balance` sums them, at one moment. */
import { isUnder, nameOf } from "../../books/input.ts";
import { signOf } from "../../books/totals.ts";
import type { Books } from "../../books/types.ts";
import { UserError } from "../../core/user-error.ts";
import { currencyOf, unitsOf } from "../../formats/sheets/sheets.ts";
import type { AccountType } from "../../protocol/books/account-types.ts";
import type { Chart } from "../../protocol/books/chart.ts";
import type { Entry, Moment } from "../../protocol/books/values.ts";
import {
  type BookItem,
  dateOf,
  dayNumber,
  mentionsIn,
  none,
  referenceKey,
  type Span,
  type StatementItem,
  shortened,
} from "./items.ts";
import { Usage } from "./limits.ts";

export interface Account {
  readonly books: Books;
  readonly chart: Chart;
  readonly name: string;
  /** 1 if a debit raises it. */
  readonly sign: bigint;
  /** Its only currency. */
  readonly usual: string | undefined;
  readonly knownAt: Moment;
}

export async function findAccount(
  books: Books,
  chart: Chart,
  given: string,
  at: Moment | undefined,
): Promise<Account> {
  const name = nameOf("the account", given);
  const codes = Object.keys(chart.currencies);
  const types = new Set<AccountType>();
  const used: string[] = [];
  let knownAt = at;
  for (const code of codes) {
    const report = await books.report("trial-balance", code, {
      under: name,
      depth: name.split(":").length,
      knownAt,
    });
    knownAt = report.knownAt;
    for (const { type } of report.rows) types.add(type);
    if (report.rows.length > 0) used.push(code);
  }
  const [type = (await books.account(name))?.type, other] = types;
  if (type === undefined || knownAt === undefined)
    throw new UserError(`nothing was booked under ${name}; name an account.`);
  if (other !== undefined)
    throw new UserError(
      `${name} has accounts of the types ${type} and ${other}; name one account.`,
    );
  const usual = [used, codes].find(({ length }) => length === 1)?.[0];
  return { books, chart, name, sign: signOf(type), usual, knownAt };
}

/** The lines that changed the balance, with debits positive. Holds move no money. */
function changesOf({ lines, hold, state }: Entry, name: string, code: string): bigint[] {
  if (hold !== undefined || state === "adjusted") return [];
  return lines
    .filter(
      ({ debit, credit, amount }) =>
        currencyOf(amount) === code && isUnder(debit, name) !== isUnder(credit, name),
    )
    .map(({ debit, amount }) => (isUnder(debit, name) ? unitsOf(amount) : -unitsOf(amount)))
    .filter((units) => units !== 0n);
}

/**
 * The entries that changed the balance, by day.
 * @param rows - An entry keeps only the references that one of these has, which bounds the memory.
 */
export async function readEntries(
  { books, name, sign, knownAt }: Account,
  code: string,
  span: Span,
  rows: readonly StatementItem[],
  keeps = (_item: BookItem): boolean => true,
): Promise<BookItem[]> {
  const wanted = new Set(rows.flatMap((row) => [...row.references, ...row.mentions]));
  const known = (keys: readonly string[]): readonly string[] => {
    const found = keys.filter((key) => wanted.has(key));
    return found.length === 0 ? none : [...new Set(found)];
  };
  const items: BookItem[] = [];
  const filter = { account: name, from: dateOf(span.from), through: dateOf(span.through), knownAt };
  const usage = new Usage(
    `${name}, from ${filter.from} through ${filter.through},`,
    "choose a shorter period, or fewer --days",
  );
  for await (const entry of books.entries(filter)) {
    const changes = changesOf(entry, name, code).map((units) => sign * units);
    const units = changes.reduce((sum, change) => sum + change, 0n);
    if (units === 0n) continue;
    const { key, reverses, settles = key, tags = {}, lines } = entry;
    const ownLine = lines.find(
      ({ debit, credit }) => isUnder(debit, name) || isUnder(credit, name),
    );
    const memo = shortened(entry.memo ?? ownLine?.memo ?? "");
    const references = known([key, settles, ...Object.values(tags)].map(referenceKey));
    const mentions = known([referenceKey(memo), ...mentionsIn(memo)]);
    const parts = changes.length > 1 ? changes : undefined;
    const item = {
      key,
      reverses,
      parts,
      day: dayNumber(entry.date),
      units,
      memo,
      references,
      mentions,
    };
    if (!keeps(item)) continue;
    usage.add("entries", 1);
    usage.add("lines", changes.length);
    usage.addTexts(item, key, reverses ?? "");
    items.push(item);
  }
  return items;
}
