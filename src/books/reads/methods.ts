/**
 * The methods of a book that only read. Each checks and copies its last argument here, so no read meets an unknown field
 * or a `null` (../missing.ts), and none knows about `signal` and `timeoutMs`. A call that has one of those runs over a
 * channel of its own (../transport/stoppable-channel.ts). Other calls go straight to the shared channel.
 *
 * Each page of a list is a call. It has the options of the list and its own.
 */
import { isObject } from "../../protocol/books/chart.ts";
import { placedRecordAt } from "../../protocol/books/decode.ts";
import { QueryFlag } from "../../protocol/books/format.ts";
import { unitsAt } from "../../protocol/books/integers.ts";
import { accountTotals } from "../../protocol/books/items.ts";
import { Refused } from "../../protocol/books/refused.ts";
import { dayText } from "../../protocol/books/texts.ts";
import type { KnownChart } from "../charts/known-chart.ts";
import { callFields, checkFields, copyOf, keyOf, nameOf, type WithoutNull } from "../input.ts";
import { requireValues } from "../missing.ts";
import { generalLedgerSource } from "../reports/general-ledger.ts";
import { type Question, questionOf, reportFields } from "../reports/question.ts";
import { report, streamReport } from "../reports/report.ts";
import { statementPage } from "../reports/statement.ts";
import { KeptTitles } from "../reports/titles.ts";
import { CallLimits, hasLimits } from "../transport/call-limits.ts";
import type { Channel, ReadChannel } from "../transport/channel.ts";
import { StoppableChannel } from "../transport/stoppable-channel.ts";
import type { Books, PageOptions, Period } from "../types.ts";
import { balance } from "./balance.ts";
import { balanceSearch } from "./balances.ts";
import { completeEntries, findEntry } from "./entries.ts";
import { accountSearch, entrySearch } from "./find.ts";
import {
  accountSource,
  entrySource,
  listOf,
  readPage,
  recordSource,
  type Source,
} from "./lists.ts";
import { readAccount } from "./named-account.ts";
import { type Search, scanPage } from "./scan.ts";
import { forEachAccount, periodFields, periodOf } from "./totals.ts";

/** What a refusal calls the last argument, and its fields. */
const form = (what: string, ...fields: string[]) => ({ what, fields: [...fields, ...callFields] });
const entryFilter = [...periodFields, "account", "tags", "state", "order"];
const forms = {
  chart: form("the options"),
  account: form("the options"),
  locate: form("the options"),
  entry: form("the options", "knownAt"),
  records: form("the options", "knownAt"),
  balance: form("the options", "through", "knownAt", "exact", "side"),
  report: form("the options", ...reportFields),
  streamReport: form("the options", ...reportFields),
  statement: form("the period", ...periodFields, "order", "exact", "side", "counterAccounts"),
  entries: form("the filter", ...entryFilter),
  accounts: form("the filter", "under", "tags"),
  generalLedger: form("the filter", ...periodFields, "account", "currency"),
  findEntries: form("the search", ...entryFilter, "text", "amount"),
  findAccounts: form("the search", "under", "tags", "text"),
  balances: form("the search", "match", "tags", "accountTags", "min", "max", "through", "knownAt"),
};

export type ReadMethod = keyof typeof forms;

/** The last argument of a call, and any that its caller has put behind it. */
type Last<Options> = readonly [options?: Options | undefined];
type Work<Options, T> = (view: ReadChannel, options: WithoutNull<Options>) => Promise<T>;

/** Scans and reports throw the reason of their signal, as they always have. Other calls throw `ERR_ABORTED`. */
const throwingReason = ["findEntries", "findAccounts", "balances", "report", "streamReport"];

/** A read may be repeated, and a list reads much later, so both get a copy. @throws {Refused} */
function optionsOf<Options>(channel: Channel, method: ReadMethod, given: Last<Options>) {
  if (given.length === 0) return {} as WithoutNull<Options>;
  if (given.filter(isObject).length > 1) {
    const message = `${method} takes one object; put all its options into that, and those of a page into page()`;
    throw new Refused("malformed", message);
  }
  const [options = {}] = given;
  const { what, fields } = forms[method];
  requireValues(channel.strictness, method, options);
  checkFields(what, options, fields);
  return copyOf(options as Options, fields);
}

/** `names.map(books.account)` passes an index. */
const plain = (given: Last<unknown>): Last<unknown> =>
  typeof given[0] === "number" || given[0] === null ? [] : given;

/** @param check - See `StoppableChannel`. */
export function readsOver(channel: Channel, check?: () => void): Pick<Books, ReadMethod> {
  const unlimited = check === undefined ? channel : new StoppableChannel(channel, null, check);
  const viewOf = (method: ReadMethod, ...options: unknown[]): ReadChannel => {
    if (!options.some(hasLimits)) return unlimited;
    const own = new CallLimits(channel, options.filter(hasLimits), throwingReason.includes(method));
    return new StoppableChannel(channel, own, check);
  };
  const call = <Options, T>(method: ReadMethod, given: Last<Options>, work: Work<Options, T>) => {
    try {
      const options = optionsOf(channel, method, given);
      const view = viewOf(method, options);
      return view.calls.during(() => work(view, options));
    } catch (error) {
      // An async function would do this too, but cost each read three more turns.
      return Promise.reject(error);
    }
  };
  const read: typeof call = (method, given, work) =>
    call(method, given, (view, options) => view.inOneHistory(() => work(view, options)));
  const ask = <T>(
    method: ReadMethod,
    [kind, currency, ...given]: Parameters<Books["report"]>,
    work: (view: ReadChannel, question: Question) => Promise<T>,
  ) =>
    call(method, given, (view, options) => {
      const question = questionOf(kind, currency, options);
      return view.inOneHistory(() => work(view, question));
    });
  const paged = <Options, Page extends { items: unknown[]; next?: string }>(
    method: ReadMethod,
    given: Last<Options>,
    pageOf: (view: ReadChannel, options: WithoutNull<Options>, page?: PageOptions) => Promise<Page>,
  ) => {
    try {
      const options = optionsOf(channel, method, given);
      const page = async (own?: PageOptions) => {
        const view = viewOf(method, options, own);
        return view.calls.during(() => pageOf(view, options, own));
      };
      return listOf(page, viewOf(method, options).calls);
    } catch (error) {
      // A list has no promise yet, so it fails at each page.
      return listOf<Page>(() => Promise.reject(error));
    }
  };
  const list = <Options, T>(
    method: ReadMethod,
    given: Last<Options>,
    open: Work<Options, Source<T>>,
  ) =>
    paged(method, given, (view, options, page) => readPage(view, () => open(view, options), page));
  const scan = <Options, Item, T>(
    method: ReadMethod,
    given: Last<Options>,
    open: Work<Options, Search<Item, T>>,
  ) =>
    paged(method, given, (view, options, page) => scanPage(view, () => open(view, options), page));
  return {
    chart: (...given) => read("chart", plain(given), (view) => view.findChart().then(shownChart)),
    entry: (key, ...given) => read("entry", given, (view, at) => entryOf(view, key, at)),
    entries: (...given) => list("entries", given, entrySource),
    findEntries: (...given) => scan("findEntries", given, entrySearch),
    findAccounts: (...given) => scan("findAccounts", given, accountSearch),
    account: (name, ...given) => read("account", plain(given), (view) => readAccount(view, name)),
    accounts: (...given) => list("accounts", given, accountSource),
    balance: (name, code, ...given) =>
      read("balance", given, (view, at) => balance(view, name, code, at)),
    balances: (code, ...given) =>
      scan("balances", given, (view, filter) => balanceSearch(view, code, filter)),
    statement: (name, code, ...given) =>
      paged("statement", given, (view, at, page) => statementPage(view, name, code, at, page)),
    report: (...given) => ask("report", given, report),
    streamReport: (...given) =>
      ask("streamReport", given, (view, question) => streamReport(view, question, view.calls)),
    generalLedger(...given) {
      const titles = new KeptTitles();
      return list("generalLedger", given, (view, at) => generalLedgerSource(view, at, titles));
    },
    records: (...given) => list("records", given, (_, at) => recordSource(at, placedRecordAt)),
    locate: (name, code, ...given) =>
      read("locate", plain(given), (view) => locate(view, name, code)),
  };
}

export function shownChart(known: KnownChart | null): Awaited<ReturnType<Books["chart"]>> {
  if (known === null) return undefined;
  const { lockedThrough } = known;
  const chart = JSON.parse(JSON.stringify(known.rules.chart));
  return lockedThrough === 0 ? chart : { ...chart, lockedThrough: dayText(lockedThrough) };
}

async function entryOf(channel: ReadChannel, key: string, at: Period): ReturnType<Books["entry"]> {
  const { knownAt } = periodOf(at);
  const entry = await findEntry(channel, keyOf("the key", key), knownAt);
  if (entry !== undefined) await completeEntries(channel, [entry], knownAt);
  return entry;
}

async function locate(
  channel: ReadChannel,
  account: string,
  code: string,
): ReturnType<Books["locate"]> {
  const text = nameOf("the account", account);
  const { number } = await channel.withChart((chart) => chart.currency(code));
  let id: string | undefined;
  const query = { text, currency: number, flags: QueryFlag.exact };
  await forEachAccount(channel, query, (_name, _type, words, at) => {
    id = String(unitsAt(words, at + accountTotals.id));
  });
  return id === undefined ? undefined : { id, ledger: channel.chart!.ledgers[number]! };
}
