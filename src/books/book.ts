/** Gives callers the methods of one book, over a client that they have. */

import type { ExtendedClient } from "../client/client.ts";
import { senderOf } from "../client/raw-requests.ts";
import { ErrorCodes, RequestError } from "../core/request-error.ts";
import { bookNamePattern } from "../protocol/books/chart.ts";
import { readEntry } from "../protocol/books/decode.ts";
import { bookLimits, ItemKind, QueryFlag } from "../protocol/books/format.ts";
import { unitsAt } from "../protocol/books/integers.ts";
import { accountTotals } from "../protocol/books/items.ts";
import { dayText } from "../protocol/books/texts.ts";
import { backUp } from "./backup.ts";
import { define, lock, readSettings, update } from "./change.ts";
import { Channel } from "./channel.ts";
import { bookEvents } from "./events.ts";
import { checkFields, keyOf, malformed, nameOf, textOf } from "./input.ts";
import {
  accountSource,
  entrySource,
  listOf,
  namedAccount,
  type OpenSource,
  readPage,
  recordSource,
  statementSource,
} from "./lists.ts";
import { post } from "./post.ts";
import { balance, forEachAccount, periodOf, report } from "./totals.ts";
import type { Books, BooksOptions, List, Period } from "./types.ts";

/** The options of a book, checked. */
export function bookOf(options: BooksOptions): { book: string; by: string } {
  checkFields("the options", options, ["book", "by"]);
  const { book = "main" } = options;
  if (typeof book !== "string" || !bookNamePattern.test(book)) {
    throw malformed("book", 'up to 64 letters, digits, "_", "." or "-"', book);
  }
  return { book, by: textOf("by", options.by ?? "", bookLimits.posterBytes) };
}

/** @param release - Called once, when the book is closed or fails to open. */
export async function openBook(
  client: object,
  options: BooksOptions,
  release = async (): Promise<void> => {},
): Promise<Books> {
  const { book, by } = bookOf(options);
  const send = senderOf(client);
  if (send === undefined)
    throw malformed("the place of the books", "a path, or a client or ledger of pacioli", client);
  const channel = new Channel(send, book, by);
  const books = booksOver(channel, client as ExtendedClient, release);
  try {
    await channel.findChart();
  } catch (error) {
    await books.close();
    throw error;
  }
  return books;
}

function booksOver(channel: Channel, client: ExtendedClient, release: () => Promise<void>): Books {
  const closing = new AbortController();
  let calls = 0;
  let onIdle = (): void => {};
  let closed: Promise<void> | null = null;
  const call = async <T>(work: () => Promise<T>): Promise<T> => {
    if (closed !== null) throw new RequestError(ErrorCodes.ERR_CLIENT_CLOSED);
    calls += 1;
    try {
      return await work();
    } finally {
      calls -= 1;
      if (calls === 0) onIdle();
    }
  };
  const list = <T>(open: OpenSource<T>): List<T> =>
    listOf((options) => call(() => readPage(channel, open, options)));
  return {
    define: (chart) => call(() => define(channel, chart)),
    chart: () => call(() => chartOf(channel)),
    post: (key, entry, options) => call(() => post(channel, key, entry, options)),
    update: (account, settings) => call(() => update(channel, account, settings)),
    lock: (period) => call(() => lock(channel, period)),
    entry: (key, at) => call(() => entryOf(channel, key, at)),
    entries: (filter) => list(() => entrySource(channel, filter)),
    account: (name) => call(() => accountOf(channel, name)),
    accounts: (filter) => list(() => accountSource(channel, filter)),
    balance: (account, currency, at) => call(() => balance(channel, account, currency, at)),
    statement: (account, currency, period) =>
      list((cursor) => statementSource(channel, cursor, account, currency, period)),
    report: (kind, currency, options) => call(() => report(channel, kind, currency, options)),
    records: (at) => list(() => recordSource(at)),
    events: (options) => bookEvents(client.readEvents, channel.book, closing.signal, options),
    locate: (account, currency) => call(() => locate(channel, account, currency)),
    backup: (path, options) => call(() => backUp(client as object, path, options)),
    close() {
      closing.abort();
      closed ??= new Promise<void>((resolve) => {
        onIdle = resolve;
        if (calls === 0) resolve();
      }).then(release);
      return closed;
    },
  };
}

async function chartOf(channel: Channel): ReturnType<Books["chart"]> {
  const known = await channel.findChart();
  if (known === null) return undefined;
  const { lockedThrough } = channel;
  const chart = JSON.parse(JSON.stringify(known.rules.chart));
  return lockedThrough === 0 ? chart : { ...chart, lockedThrough: dayText(lockedThrough) };
}

async function entryOf(channel: Channel, key: string, at: Period = {}): ReturnType<Books["entry"]> {
  checkFields("the options", at, ["knownAt"]);
  const page = await channel.read({
    kind: ItemKind.readEntry,
    text: keyOf("the key", key),
    ...periodOf(at),
  });
  return page.count === 0 ? undefined : readEntry(page.items(), channel.chart!);
}

async function accountOf(channel: Channel, given: string): ReturnType<Books["account"]> {
  const name = nameOf("the account", given);
  const { settings } = await readSettings(channel, name);
  return namedAccount(name, settings, channel.chart!.rules) ?? undefined;
}

async function locate(
  channel: Channel,
  account: string,
  code: string,
): ReturnType<Books["locate"]> {
  const text = nameOf("the account", account);
  const { number } = await channel.withChart((chart) => chart.currency(code));
  let id: string | undefined;
  await forEachAccount(
    channel,
    { text, currency: number, flags: QueryFlag.exact },
    (_name, _type, words, at) => {
      id = String(unitsAt(words, at + accountTotals.id));
    },
  );
  return id === undefined ? undefined : { id, ledger: channel.chart!.ledgers[number]! };
}
