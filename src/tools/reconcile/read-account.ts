/** The books' side of a reconciliation: a name with all accounts below it, as `balance` sums them, at one moment. */
import { isUnder, nameOf } from "../../books/input.ts";
import type { Books } from "../../books/types.ts";
import { UserError } from "../../core/user-error.ts";
import { currencyOf, unitsOf } from "../../formats/sheets/sheets.ts";
import { type AccountType, sideOf } from "../../protocol/books/account-types.ts";
import type { Chart } from "../../protocol/books/chart.ts";
import type { Entry, Moment } from "../../protocol/books/values.ts";
import {
  type BookItem,
  dateOf,
  dayNumber,
  type Mention,
  none,
  referenceKey,
  type Span,
  type StatementItem,
  shortened,
} from "./items.ts";
import { Usage } from "./limits.ts";
import { mentionsIn, seriesOf, shortKey } from "./mentions.ts";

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
  const account = await books.account(name);
  const ownType = account?.groupOnly ? undefined : account?.type;
  const [type = ownType, other] = types;
  if (type === undefined || knownAt === undefined)
    throw new UserError(`nothing was booked under ${name}; name an account.`);
  if (other !== undefined)
    throw new UserError(
      `${name} has accounts of the types ${type} and ${other}; name one account.`,
    );
  const usual = [used, codes].find(({ length }) => length === 1)?.[0];
  // The name's own rule may give it another side than its accounts have.
  const side = sideOf(ownType ?? type);
  return { books, chart, name, sign: side === "credit" ? -1n : 1n, usual, knownAt };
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

/** What an entry may share with some row, or be in conflict with. It keeps nothing else, which bounds the memory. */
function relevantTo(rows: readonly StatementItem[]) {
  const [keys, series] = [new Set<string>(), new Set<string>()];
  for (const { references, mentions } of rows) {
    for (const reference of references) keys.add(reference);
    for (const mention of mentions) {
      keys.add(shortKey(mention)).add(mention.value);
      for (const each of seriesOf(mention)) series.add(each);
    }
  }
  const isShared = (mention: Mention): boolean => keys.has(shortKey(mention));
  const compact = <Each>(list: Each[]): readonly Each[] =>
    list.length === 0 ? none : [...new Set(list)];
  return (texts: readonly string[], all: readonly Mention[]) => {
    const references = compact(texts.filter((text) => keys.has(text)));
    const mentions = compact(
      all.filter((each) => isShared(each) || seriesOf(each).some((name) => series.has(name))),
    );
    return { references, mentions, isLinked: references.length > 0 || mentions.some(isShared) };
  };
}

/** Makes items of entries. It gives none for an entry that left the balance as it was. */
function itemReader({ name, sign }: Account, code: string, rows: readonly StatementItem[]) {
  const relevant = relevantTo(rows);
  return (entry: Entry): { item: BookItem; isLinked: boolean } | undefined => {
    const changes = changesOf(entry, name, code).map((units) => sign * units);
    const units = changes.reduce((sum, change) => sum + change, 0n);
    if (units === 0n) return undefined;
    const { key, reverses, settles = key, tags = {}, lines } = entry;
    const own = lines.filter(({ debit, credit }) => isUnder(debit, name) || isUnder(credit, name));
    const memo = shortened(entry.memo ?? own[0]?.memo ?? "");
    const keys = settles === key ? [key] : [key, settles];
    const { references, mentions, isLinked } = relevant(
      [...keys, ...Object.values(tags)].map(referenceKey),
      [
        ...mentionsIn([
          ...keys.map((text) => ({ text, name: "", isKey: true })),
          ...Object.entries(tags).map(([name, text]) => ({ text, name })),
          ...[entry, ...own].map(({ memo = "" }) => ({ text: memo })),
        ]),
        // The whole memo may be a row's reference.
        { kind: "", value: referenceKey(memo), weight: "word" },
      ],
    );
    const item = {
      key,
      reverses,
      parts: changes.length > 1 ? changes : undefined,
      day: dayNumber(entry.date),
      units,
      memo,
      references,
      mentions,
    };
    return { item, isLinked };
  };
}

function count(usage: Usage, item: BookItem): void {
  usage.add("entries", 1);
  usage.add("lines", item.parts?.length ?? 1);
  usage.addTexts(item, item.key, item.reverses ?? "");
}

/**
 * The entries that changed the balance, by day.
 * @param span - It may begin at `-Infinity`.
 * @param keeps - An entry is linked if it shares a reference with one of the rows.
 */
export async function readEntries(
  account: Account,
  code: string,
  span: Span,
  rows: readonly StatementItem[],
  keeps = (_item: BookItem, _isLinked: boolean): boolean => true,
): Promise<BookItem[]> {
  const { books, name, knownAt } = account;
  const read = itemReader(account, code, rows);
  const items: BookItem[] = [];
  const from = Number.isFinite(span.from) ? dateOf(span.from) : undefined;
  const filter = { account: name, from, through: dateOf(span.through), knownAt };
  const usage = new Usage(
    `${name}, from ${from ?? "its first day"} through ${filter.through},`,
    "choose a shorter period, or fewer --days",
  );
  for await (const entry of books.entries(filter)) {
    const found = read(entry);
    if (found === undefined || !keeps(found.item, found.isLinked)) continue;
    count(usage, found.item);
    items.push(found.item);
  }
  return items;
}

const lookupsAtOnce = 100;

/** The same for the entries with these keys, whatever their days. */
export async function lookUpEntries(
  account: Account,
  code: string,
  keys: Iterable<string>,
  rows: readonly StatementItem[],
): Promise<BookItem[]> {
  const { books, name, knownAt } = account;
  const read = itemReader(account, code, rows);
  const items: BookItem[] = [];
  const usage = new Usage(`what was reversed in ${name}`, "choose a shorter period");
  const all = [...keys];
  for (let first = 0; first < all.length; first += lookupsAtOnce) {
    const some = all.slice(first, first + lookupsAtOnce);
    for (const entry of await Promise.all(some.map((key) => books.entry(key, { knownAt })))) {
      const found = entry && read(entry);
      if (found === undefined) continue;
      count(usage, found.item);
      items.push(found.item);
    }
  }
  return items;
}
