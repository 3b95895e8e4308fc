/**
 * Judges replies to `read_book`. Where a page ends depends on the caches. So a page is right if it has the beginning of
 * the model's list, if its position leads to exactly the rest, and if it makes progress.
 *
 * The model assumes that no two terms collide.
 */
import {
  anyWord,
  type Book,
  type Booked,
  isUnder,
  knownAt,
  outcomes,
  type Stored,
  sum,
  type Totals,
} from "./book.ts";
import type { ReferenceBooks } from "./books.ts";
import { encodeLeft, outcomeOfRest } from "./refunds.ts";
import { deadlineOf } from "./rules.ts";
import { hiding, sumGrowsByDebit } from "./shared.ts";
import {
  type AccountKey,
  accountsOf,
  amounts,
  currencyOf,
  decodeBookRequest,
  decodePage,
  decodeQuery,
  decodeResults,
  Kind,
  lineMemosKind,
  nameOf,
  type Query,
  Reader,
  text,
  wide,
} from "./wire.ts";

interface Position {
  readonly from: number;
  readonly row: number;
}

interface Listed extends Position {
  words(): number[];
}

type Order = (a: Position, b: Position) => number;

function orderOf(kind: number, { flags }: Query): Order {
  const sign = flags & 4 && kind !== Kind.listTotals ? -1 : 1;
  return (a, b) => sign * (a.from - b.from || a.row - b.row);
}

/** The ledger when it executes a read. */
export interface Present {
  /** The time of its newest record. */
  readonly moment: bigint;
  readonly level: number;
}

const restAt = ({ rests }: Booked, moment: bigint) =>
  rests.findLast(({ since }) => since <= moment);

function withFollowers(booked: Booked, { knownAt: moment, flags }: Query, words = booked.words) {
  const { parts, followers } = booked;
  const rest = restAt(booked, moment);
  const state = rest && outcomeOfRest(rest);
  const chain = (members: Booked[]) =>
    knownAt(moment, members).flatMap(({ outcome, entry }, at, all) => {
      const ends = state === "reversed" && at === all.length - 1;
      const shown = rest === undefined ? outcome : ends ? "reversed" : "partly_reversed";
      return [outcomes.indexOf(shown), ...text(entry.key)];
    });
  const held = knownAt(moment, parts).at(-1)?.left;
  const isOpen = rest !== undefined && state !== "reversed";
  const isWhole = state === "none" && rest === booked.rests.at(-1);
  const hasMemos = booked.entry.free.some(({ kind }) => kind === lineMemosKind);
  const hidesMemos = hasMemos && isOpen && (flags & 2) === 0 && rest.hasBounced && !isWhole;
  return (hidesMemos ? words.with(lineMemosAt(booked), 2 ** 32 - 1) : words).concat(
    chain(parts),
    held ? [7, ...amounts(...held)] : [],
    chain(followers),
    isOpen && flags & 2 ? [7, ...rest.left.flatMap((_, line) => encodeLeft(rest, line))] : [],
    0,
  );
}

/** Where the record has the content of that extension. */
function lineMemosAt({ entry, words }: Booked): number {
  const later = entry.free.filter(({ kind }) => kind >= lineMemosKind);
  return 16 + words[15]! + 2 - later.reduce((all, { content }) => all + 2 + content.length, 0);
}

/** Without the flag `left`, the record of a last reversal ends with what its target has left at the moment. */
function renewed(booked: Booked, { knownAt: moment, flags }: Query): number[] {
  const { entry, target, words } = booked;
  const isLast = entry.reverses && knownAt(moment, target!.followers).at(-1) === booked;
  const rest = isLast && (flags & 2) === 0 ? restAt(target!, moment) : undefined;
  return rest ? words.slice(0, -4 * rest.left.length).concat(amounts(...rest.left)) : words;
}

/** A chart or settings, which lack `shared` and `branch` unless the query asks for them. */
function shown({ kind, words }: Stored, { flags }: Query): number[] {
  const hidden = ["shared", "branch"].filter((_, bit) => (flags & (1 << bit)) === 0);
  const reader = new Reader(words.slice(16));
  const name = kind === "settings" ? text(reader.text(200)) : [];
  const content = name.concat(
    text(hidden.reduce((json, field) => hiding(json, field), reader.text(2 ** 19))),
  );
  const rest = content.concat(reader.take(reader.left));
  return words
    .slice(0, 16)
    .with(1, 16 + rest.length)
    .with(15, content.length)
    .concat(rest);
}

/** The items of `readSums`, added up from the accounts. */
function branchSums(book: Book, name: string, now: bigint): number[][] {
  if (sumGrowsByDebit(knownAt(now, book.charts).at(-1)!.chart, name) === undefined) return [];
  const figure = (value: bigint) => [...amounts(value), wide(value >> 128n)[0]!];
  return book.ledgers.flatMap((_, currency) => {
    const accounts = book.branches.get(`${currency} ${name}`) ?? [];
    const last = accounts.flatMap((key) => book.postings(key, now).slice(-1));
    if (last.length === 0) return [];
    const total = (field: keyof Totals) => sum(last.map(({ after }) => after[field]));
    const figures = [total("debits") - total("credits"), total("debitsHeld"), total("creditsHeld")];
    const version = last.sort((a, b) => b.row - a.row)[0]!.of.time;
    return [[currency, ...wide(version), ...figures.flatMap(figure)]];
  });
}

const depthIn = (tag: string): number => Number(/^sums:([1-9]\d{0,3})$/.exec(tag)?.[1] ?? 0);
const asksIncoming = (tags: string[]): boolean => tags.some((tag) => depthIn(tag) === 0);

function totalsOf(
  book: Book,
  key: AccountKey,
  { from, through, knownAt: moment, tags }: Query,
  present: Present,
): number[] {
  const { of, after } = book.postings(key, moment).at(-1)!;
  const isUnchanged = book.postings(key, present.moment).at(-1)!.of === of;
  const incoming = present.level < 5 || !asksIncoming(tags) ? 0 : isUnchanged ? 256 : 512;
  return text(nameOf(key)).concat(
    book.code(key) + incoming,
    amounts(book.accounts.get(key)!.id),
    wide(of.time),
    amounts(
      book.figures(key, after).held,
      ...book.postedThrough(key, moment, from - 1),
      ...book.postedThrough(key, moment, through),
    ),
    incoming === 256 ? amounts(book.figures(key, after).coming) : [],
  );
}

/** The other right answer to a `listTotals` that has a depth: one item for each type and shortened name. */
function sumsOf(book: Book, query: Query, present: Present, content: number[]): Listed[] {
  const { name, from, through, knownAt: moment, tags } = query;
  // Only a past moment may lack what is incoming.
  const lacks = moment < present.moment && (firstType(content) & 512) > 0;
  const incoming = !asksIncoming(tags) ? 0 : lacks ? 512 : 256;
  const depth = Math.max(tags.map(depthIn).findLast(Boolean)!, name.split(":").length);
  const shortened = (key: AccountKey) => nameOf(key).split(":", depth).join(":");
  const items = new Map<string, AccountKey[]>();
  for (const [key, { since }] of book.accounts) {
    if (currencyOf(key) !== query.currency || since > moment || !isUnder(nameOf(key), name))
      continue;
    const item = `${book.code(key)} ${shortened(key)}`;
    if (!items.get(item)?.push(key)) items.set(item, [key]);
  }
  return [...items.values()].map((keys) => {
    const last = (key: AccountKey) => book.postings(key, moment).at(-1)!;
    const total = (of: (key: AccountKey) => bigint) => sum(keys.map(of));
    const posted = (day: number) =>
      [0, 1].map((side) => total((key) => book.postedThrough(key, moment, day)[side]!));
    const figure = (which: "held" | "coming") =>
      total((key) => book.figures(key, last(key).after)[which]);
    const words = text(shortened(keys[0]!)).concat(
      book.code(keys[0]!) + 1024 + incoming,
      amounts(0n),
      wide(keys.map(last).sort((a, b) => b.row - a.row)[0]!.of.time),
      amounts(figure("held"), ...posted(from - 1), ...posted(through)),
      incoming === 256 ? amounts(figure("coming")) : [],
    );
    return { from, row: 0, words: () => words };
  });
}

/** With its flags, of a page of `listTotals`. */
function firstType(content: number[]): number {
  const items = decodePage(content)?.items ?? [];
  return items[1 + Math.ceil(items[0]! / 4)] ?? 0;
}

/** Whether the page has sums, and may have them. */
export function hasSums(content: number[], kind: number, query: Query, level: number): boolean {
  const { more } = decodePage(content) ?? {};
  const isAllowed = level >= 5 && kind === Kind.listTotals && query.tags.some(depthIn);
  const flags = firstType(content);
  return isAllowed && query.row === 0 && (query.flags & 2) === 0 && !more && (flags & 1024) > 0;
}

function mayHaveChanged({ parts, followers }: Booked, through: number, now: bigint): boolean {
  const counts = ({ outcome, entry, day }: Booked) =>
    outcome !== "expired" && (entry.hold || day <= through);
  return knownAt(now, parts).length > 0 || knownAt(now, followers).some(counts);
}

/** The lists that are ordered by day and row, whole. */
function datedList(book: Book, kind: number, query: Query, now: bigint): Listed[] {
  const { name, knownAt: moment, changedThrough } = query;
  const held = kind === Kind.listEntries && (query.flags & 1) > 0;
  // The ledger uses four conditions.
  const hasTags = (tags: string[]) =>
    query.tags.slice(0, 4 - +held - +(name !== "")).every((tag) => tags.includes(tag));
  const undated = ({ row, words }: Stored): Listed => ({
    from: 0,
    row,
    words: () => words.concat(0),
  });
  if (kind === Kind.listRecords) return knownAt(moment, book.records).map(undated);
  if (kind === Kind.listNames) {
    return [...book.settings]
      .flatMap(([other, versions]) =>
        isUnder(other, name) ? knownAt(moment, versions).slice(-1) : [],
      )
      .filter(({ settings }) =>
        hasTags(Object.entries(settings.tags ?? {}).map((tag) => tag.join("\0"))),
      )
      .map((record) => ({ ...undated(record), words: () => shown(record, query).concat(0) }));
  }
  if (kind === Kind.listPostings) {
    return book
      .postings(`${query.currency} ${name}`, moment)
      .filter(({ posts }) => posts)
      .map(({ of, row, debit, credit }) => ({
        from: of.day,
        row,
        words: () =>
          [of.day].concat(amounts(debit, credit), text(of.entry.key), text(of.entry.memo)),
      }));
  }
  return knownAt(moment, book.entries.values())
    .filter(
      ({ entry, followers }) =>
        hasTags(entry.tags) && (!held || (entry.hold && knownAt(moment, followers).length === 0)),
    )
    .filter(
      ({ lines }) => name === "" || accountsOf(lines).some((key) => isUnder(nameOf(key), name)),
    )
    .filter(
      (hold) =>
        changedThrough === 0 ||
        mayHaveChanged(hold, changedThrough, now) ||
        ((query.flags & 2) > 0 && deadlineOf(hold) <= moment),
    )
    .map((booked) => ({
      from: booked.day,
      row: booked.row,
      words: () => withFollowers(booked, query),
    }));
}

/** All that the query finds from its position on. */
function listOf(book: Book, kind: number, query: Query, present: Present): Listed[] {
  const now = present.moment;
  const { name, from, row, knownAt: moment } = query;
  const only = (words: number[] | undefined): Listed[] =>
    words ? [{ from, row, words: () => words }] : [];
  if (kind === Kind.readBook)
    return only(
      [knownAt(now, book.locks).at(-1)?.day ?? 0].concat(
        shown(knownAt(now, book.charts).at(-1)!, query),
      ),
    );
  if (kind === Kind.readSettings) {
    const record = knownAt(now, book.settings.get(name)).at(-1);
    return only(record && shown(record, query));
  }
  if (kind === Kind.readSums) return branchSums(book, name, now).flatMap(only);
  if (kind === Kind.readEntry) {
    const booked = book.entries.get(name);
    return booked && booked.since <= moment
      ? only(withFollowers(booked, query, renewed(booked, query)).concat(booked.totals))
      : [];
  }
  if (kind === Kind.listTotals) {
    return [...book.accounts]
      .filter(([key, { since }]) => currencyOf(key) === query.currency && since <= moment)
      .filter(([key, account]) =>
        query.flags & 2 ? nameOf(key) === name : isUnder(nameOf(key), name) && account.row >= row,
      )
      .map(([key, account]) => ({
        from,
        row: account.row,
        words: () => totalsOf(book, key, query, present),
      }));
  }
  const compare = orderOf(kind, query);
  return datedList(book, kind, query, now)
    .filter(
      (item) => compare(item, query) >= 0 && compare(item, { ...item, from: query.through }) <= 0,
    )
    .sort(compare);
}

function pageFault(
  content: number[],
  query: Query,
  list: Listed[],
  chartVersion: number,
  compare: Order,
): string | null {
  const page = decodePage(content);
  if (page === null) return "no page";
  const { next, more, count, items } = page;
  if (next.knownAt !== query.knownAt) return `the moment ${next.knownAt}, not ${query.knownAt}`;
  if (page.chartVersion !== chartVersion) return `chart ${page.chartVersion}, not ${chartVersion}`;
  const passed = more ? list.filter((item) => compare(item, next) < 0) : list;
  if (count !== passed.length || count > query.limit)
    return `${count} items, not ${passed.length}, at a limit of ${query.limit}`;
  if (more && compare(next, query) <= 0) return "no progress";
  let at = 0;
  for (const [index, item] of passed.entries()) {
    const words = item.words();
    const wrong = words.findIndex(
      (word, offset) => word !== anyWord && word !== items[at + offset],
    );
    if (wrong >= 0)
      return `${items[at + wrong]} as word ${wrong} of item ${index}, not ${words[wrong]}`;
    at += words.length;
  }
  return at === items.length ? null : "words after its last item";
}

/** Why the reply is wrong, or null. */
export function readFault(
  books: ReferenceBooks,
  body: Uint8Array,
  reply: Uint8Array,
  present: Present = books,
): string | null {
  const now = present.moment;
  const request = decodeBookRequest(body)!;
  const results = decodeResults(reply);
  if (
    results === null ||
    results.length > request.items.length ||
    reply.length > 128 * request.rows
  )
    return "read_book has a malformed reply";
  const book = books.byName.get(request.book);
  const charts = knownAt(now, book?.charts).length;
  for (const [index, item] of request.items.slice(0, results.length || 1).entries()) {
    const query = decodeQuery(item);
    if (query !== null && (query.knownAt === 0n || query.knownAt > now)) query.knownAt = now;
    // All sums are on one page.
    const readsSums = item.kind === Kind.readSums;
    if (query !== null && readsSums) query.limit = 1000;
    const isSound = query !== null && present.level >= (readsSums ? 8 : query.changedThrough && 5);
    const status = charts === 0 ? "unknown_book" : isSound ? "ok" : "malformed";
    const list = status === "ok" ? listOf(book!, item.kind, query!, present) : [];
    const result = results[index];
    const splits = ({ since, time }: Stored) => since <= query!.knownAt && query!.knownAt < time;
    if (list.length > 0 && book!.records.some(splits)) books.count("moment inside a list");
    if (result && readsSums && list.length > 0) books.count("sums read");
    if (result && item.kind === Kind.readBook && list.length > 0 && book!.chart.shared)
      if ((query!.flags & 1) === 0) books.count("shared hidden from a reader");
    const least = (): number[] =>
      (readsSums ? list : list.slice(0, 1)).flatMap((one) => one.words());
    let fault: string | null = null;
    if (result === undefined)
      fault = 11 + least().length > 32 * request.rows ? null : "no result, though it fits";
    else if (result.status !== status) fault = `the status ${result.status}, not ${status}`;
    else if (status === "ok") {
      const right = hasSums(result.content, item.kind, query!, present.level)
        ? sumsOf(book!, query!, present, result.content)
        : list;
      fault = pageFault(result.content, query!, right, charts, orderOf(item.kind, query!));
    }
    if (fault !== null)
      return `query ${index} of read_book (kind ${item.kind}, "${query?.name}") has ${fault}`;
  }
  return null;
}

/**
 * Judges the pages of one sound query in turn, while the book stays as it is. `readFault` would make the whole list
 * again for each page, which is too slow for a large book.
 */
export function pageJudge(
  book: Book,
  kind: number,
  first: Query,
  present: Present,
): (content: number[]) => string | null {
  let query = { ...first, knownAt: first.knownAt || present.moment };
  const list = listOf(book, kind, query, present);
  let done = 0;
  return (content) => {
    const { count = 0, next } = decodePage(content) ?? {};
    // One more item shows whether the page's position skips any.
    const ahead = hasSums(content, kind, query, present.level)
      ? sumsOf(book, query, present, content)
      : list.slice(done, done + count + 1);
    const fault = pageFault(content, query, ahead, book.charts.length, orderOf(kind, query));
    done += count;
    query = { ...query, ...next };
    return fault;
  };
}

/** The first difference between two replies to a write. */
export function resultsText(actual: Uint8Array, expected: Uint8Array): string {
  const [got, wanted] = [actual, expected].map((body) => [
    ...(decodeResults(body) ?? []).map(({ status, content }) => `${status} [${content}]`),
    "missing",
  ]);
  const at = got!.findIndex((result, index) => result !== wanted![index]);
  return at < 0
    ? "the framing differs"
    : `result ${at} is ${got![at]!.slice(0, 200)}, not ${wanted![at]!.slice(0, 200)}`;
}
