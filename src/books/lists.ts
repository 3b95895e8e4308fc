/**
 * Lists of entries, names, records and statement rows. A cursor holds the list's moment and position, and for a
 * statement its running balance. So nothing is kept between two pages, here or in the ledger.
 */

import { isObject, type Limit, limitIn, type Settings } from "../protocol/books/chart.ts";
import { checkReply } from "../protocol/books/content.ts";
import { readEntry, recordAt, skipRecord } from "../protocol/books/decode.ts";
import { bookLimits, dayMax, ItemKind, QueryFlag, queryRowMax } from "../protocol/books/format.ts";
import { accountTotals, type Position, type Query, statementRow } from "../protocol/books/items.ts";
import { accountNameAt, settingsAt } from "../protocol/books/records.ts";
import { Refused } from "../protocol/books/refused.ts";
import type { Rules } from "../protocol/books/rules.ts";
import { dayText, moneyText, tagsFrom } from "../protocol/books/texts.ts";
import type { BookRecord, Entry, Tags } from "../protocol/books/values.ts";
import { textAt, type WordReader } from "../protocol/books/words.ts";
import type { Channel, Page } from "./channel.ts";
import { checkFields, integerOf, isUnder, malformed, nameOf, tagTexts } from "./input.ts";
import type { KnownChart } from "./known-chart.ts";
import { checkBranch, forEachAccount, netAt, periodFields, periodOf, signOf } from "./totals.ts";
import type {
  AccountFilter,
  EntryFilter,
  List,
  NamedAccount,
  OrderedPeriod,
  PageOptions,
  Period,
  StatementRow,
} from "./types.ts";

interface Cursor extends Position {
  readonly balance: bigint;
}

interface Source<T> {
  readonly query: Query;
  /** Reads one item. Null if the filter does not want it. */
  read(reader: WordReader, chart: KnownChart): T | null;
  /** After the items that were read. */
  balance?: bigint;
}

/** Checks the filter, and prepares a page that begins at the cursor, or else the first. */
export type OpenSource<T> = (cursor: Cursor | null) => Promise<Source<T>>;

function cursorOf(after: unknown): Cursor {
  const match =
    typeof after === "string" ? /^(\d{1,19})_(\d{1,6})_(\d{1,15})_(-?\d{1,39})$/.exec(after) : null;
  if (match === null || Number(match[2]) > dayMax || Number(match[3]) > queryRowMax)
    throw malformed("after", "the `next` of a page", after);
  return {
    knownAt: BigInt(match[1]!),
    from: Number(match[2]),
    row: Number(match[3]),
    balance: BigInt(match[4]!),
  };
}

export async function readPage<T>(
  channel: Channel,
  open: OpenSource<T>,
  options: PageOptions = {},
): ReturnType<List<T>["page"]> {
  checkFields("the options", options, ["after", "limit"]);
  const limit = integerOf("limit", options.limit ?? 100, 10_000);
  const cursor = options.after === undefined ? null : cursorOf(options.after);
  const source = await open(cursor);
  const items: T[] = [];
  for (let position: Position | null = cursor; ; ) {
    const page: Page = await channel.read({
      ...source.query,
      ...position,
      limit: limit - items.length,
    });
    const reader = page.items();
    for (let index = 0; index < page.count; index += 1) {
      const item = source.read(reader, channel.chart!);
      if (item !== null) items.push(item);
    }
    if (!page.more) return { items };
    position = page.next;
    if (items.length < limit) continue;
    return {
      items,
      next: [position.knownAt, position.from, position.row, source.balance ?? 0n].join("_"),
    };
  }
}

export function listOf<T>(page: List<T>["page"]): List<T> {
  return {
    page,
    async *[Symbol.asyncIterator]() {
      let after: string | undefined;
      // A loop that ends early should not pay for a large page.
      for (let limit = 100; ; limit = 1000) {
        const { items, next } = await page({ after, limit });
        yield* items;
        if (next === undefined) return;
        after = next;
      }
    },
  };
}

function isNewestFirst({ order = "oldest" }: OrderedPeriod): boolean {
  if (order !== "oldest" && order !== "newest")
    throw malformed("order", '"oldest" or "newest"', order);
  return order === "newest";
}

function backwards({ from = 0, through = dayMax, flags = 0, ...query }: Query): Query {
  return {
    ...query,
    from: through,
    through: from,
    row: queryRowMax,
    flags: flags | QueryFlag.newest,
  };
}

function hasTags(tags: Tags | undefined, wanted: Tags): boolean {
  return Object.entries(wanted).every(([name, value]) => tags?.[name] === value);
}

export async function entrySource(
  channel: Channel,
  filter: EntryFilter = {},
): Promise<Source<Entry>> {
  checkFields("the filter", filter, [...periodFields, "account", "tags", "state", "order"]);
  const { state } = filter;
  if (state !== undefined && state !== "held") throw malformed("state", '"held"', state);
  const text = filter.account === undefined ? "" : nameOf("account", filter.account);
  const tags = tagTexts(filter.tags);
  const wanted = tagsFrom(tags);
  const flags = state === undefined ? 0 : QueryFlag.held;
  await checkBranch(channel, text);
  const query = { kind: ItemKind.listEntries, ...periodOf(filter), text, tags, flags };
  return {
    query: isNewestFirst(filter) ? backwards(query) : query,
    read(reader, chart) {
      const entry = readEntry(reader, chart);
      const named =
        text === "" ||
        entry.lines.some(({ debit, credit }) => isUnder(debit, text) || isUnder(credit, text));
      return named && hasTags(entry.tags, wanted) && (state ?? entry.state) === entry.state
        ? entry
        : null;
    },
  };
}

/** A listed record that is no entry has an empty list of followers. */
function skipListed(reader: WordReader): number {
  const at = skipRecord(reader);
  reader.word(0);
  return at;
}

function limitInForce(own: Limit | undefined, ofRule: Limit | undefined, rules: Rules): Limit {
  if (!isObject(own ?? ofRule)) return own ?? ofRule ?? null;
  const limits = rules.currencies.map((code) => [
    code,
    limitIn(own, code) ?? limitIn(ofRule, code),
  ]);
  return Object.fromEntries(limits.filter(([, limit]) => limit !== null));
}

export function namedAccount(name: string, settings: Settings, rules: Rules): NamedAccount | null {
  const rule = rules.of(name);
  if (rule === null) return null;
  const account: NamedAccount = { name, type: rule.type, ...settings };
  for (const side of ["min", "max"] as const) {
    const limit = limitInForce(settings[side], rule[side], rules);
    if (limit !== null) account[side] = limit;
  }
  return account;
}

export async function accountSource(
  channel: Channel,
  filter: AccountFilter = {},
): Promise<Source<NamedAccount>> {
  checkFields("the filter", filter, ["under", "tags"]);
  const text = filter.under === undefined ? "" : nameOf("under", filter.under);
  const tags = tagTexts(filter.tags);
  const wanted = tagsFrom(tags);
  await checkBranch(channel, text);
  return {
    query: { kind: ItemKind.listNames, text, tags },
    read(reader, { rules }) {
      const at = skipListed(reader);
      const account = accountNameAt(reader.memory, at);
      const settings = settingsAt(reader.memory, at);
      return isUnder(account, text) && hasTags(settings.tags, wanted)
        ? namedAccount(account, settings, rules)
        : null;
    },
  };
}

export async function recordSource(at: Period = {}): Promise<Source<BookRecord>> {
  checkFields("the options", at, ["knownAt"]);
  return {
    query: { kind: ItemKind.listRecords, ...periodOf(at), through: 0 },
    read: (reader, chart) => recordAt(reader.memory, skipListed(reader), chart),
  };
}

export async function statementSource(
  channel: Channel,
  cursor: Cursor | null,
  account: string,
  code: string,
  period: OrderedPeriod = {},
): Promise<Source<StatementRow>> {
  checkFields("the period", period, [...periodFields, "order"]);
  const newest = isNewestFirst(period);
  const text = nameOf("the account", account);
  const currency = await channel.withChart((chart) => chart.currency(code));
  const rule = channel.chart!.rules.of(text) ?? (await channel.readChart()).rules.of(text);
  if (rule === null) {
    await checkBranch(channel, text);
    throw new Refused(
      "unknown_account",
      `${text} only groups accounts; ask for the statement of one of them`,
      { account: text },
    );
  }
  const sign = signOf(rule.type);
  const query = {
    kind: ItemKind.listPostings,
    ...periodOf(period),
    text,
    currency: currency.number,
  };
  let balance = cursor?.balance ?? 0n;
  if (cursor === null && (newest || query.from > 0)) {
    const opening = {
      ...query,
      ...(newest ? { from: 0 } : { through: dayMax }),
      flags: QueryFlag.exact,
    };
    query.knownAt = await forEachAccount(channel, opening, (_name, _type, words, at) => {
      balance = sign * netAt(words, at + (newest ? accountTotals.through : accountTotals.before));
    });
  }
  return {
    query: newest ? backwards(query) : query,
    get balance() {
      return balance;
    },
    read(reader) {
      const { memory } = reader;
      const at = reader.skip(statementRow.words);
      const day = memory.words[at + statementRow.day]!;
      const key = textAt(memory, reader.text(bookLimits.keyBytes));
      const memo = textAt(memory, reader.text(bookLimits.memoBytes));
      checkReply(reader.sound && day <= dayMax);
      const change = sign * netAt(memory.words, at + statementRow.change);
      const after = newest ? balance : balance + change;
      balance = newest ? after - change : after;
      const row: StatementRow = {
        key,
        date: dayText(day),
        change: moneyText(change, currency),
        balance: moneyText(after, currency),
      };
      if (memo !== "") row.memo = memo;
      return row;
    },
  };
}
