/** The routes under /v1/books. Each is one call of `pacioli/books`. */
import * as Type from "typebox/type";
import { withOutcome } from "../books/lane.ts";
import { listBooks } from "../books/list-books.ts";
import { listOf } from "../books/lists.ts";
import type { Books, List } from "../books/types.ts";
import { senderOf } from "../client/raw-requests.ts";
import { ErrorCodes, RequestError } from "../core/request-error.ts";
import { entrySheet } from "../import-export/export/sheets.ts";
import { bookNamePattern } from "../protocol/books/chart.ts";
import { Refused } from "../protocol/books/refused.ts";
import type { NewEntry, Tags } from "../protocol/books/values.ts";
import { type Caller, failedWith } from "./caller.ts";
import { limits } from "./limits.ts";
import { found, malformed, type Problem, problemOf } from "./problem.ts";
import { type Route, route } from "./route.ts";
import * as schemas from "./schemas.ts";
import { currency, key, name, optional, order, paging } from "./schemas.ts";
import { csvType, sendCsv, wantsCsv } from "./streams.ts";

export const book = Type.String({ pattern: bookNamePattern.source, examples: ["main"] });
const knownAt = optional(schemas.moment("Ignores all that was recorded later."));
const through = optional(schemas.day("The last effective date."));
export const period = {
  from: optional(schemas.day("The first effective date.")),
  through,
  knownAt,
};
export const under = optional(schemas.text("This name and those below it.", "wallets"));
export const tag = optional(
  schemas.listOf(schemas.text(), { description: "NAME=VALUE. All must match." }),
);
export const format = optional(schemas.oneOf(["json", "csv"], "CSV has all rows, without pages."));

export function tagsOf(written: readonly string[] = []): Tags {
  const tags = new Map<string, string>();
  for (const text of written) {
    const end = text.indexOf("=");
    if (end < 1 || tags.has(text.slice(0, end))) {
      throw malformed("tag must be NAME=VALUE, once for each name");
    }
    tags.set(text.slice(0, end), text.slice(end + 1));
  }
  return Object.fromEntries(tags);
}

/** Items differ in size a thousandfold, so a page is read in steps of so many, and may end early. */
const stepItems = 100;

/** Each step is its own call, so a long list outlives an eviction, and not a revocation. */
export function listIn<T>(caller: Caller, book: string, open: (books: Books) => List<T>): List<T> {
  return listOf(async ({ after, limit = stepItems } = {}) => {
    const items: T[] = [];
    // What the first step says besides its items, such as the summary of a statement.
    let head: object | undefined;
    for (let bytes = 0; ; ) {
      const step = { after, limit: Math.min(stepItems, limit - items.length) };
      const page = await caller.read(book, (books) => open(books).page(step));
      head ??= { ...page, next: undefined };
      items.push(...page.items);
      after = page.next;
      if (after === undefined || items.length === limit) return { ...head, ...page, items };
      bytes += JSON.stringify(page.items).length;
      if (bytes > limits.pageBytes) return { ...head, ...page, items };
    }
  });
}

async function chartOf(caller: Caller, book: string) {
  const chart = await caller.read(book, (books) => books.chart());
  return found(chart, "unknown_book", `the ledger has no book "${book}"; create it with PUT chart`);
}

async function booksOf(caller: Caller) {
  try {
    const { names } = await caller.withClient((client) => listBooks(senderOf(client)!));
    return { items: names.map((name) => ({ name })), complete: true };
  } catch (error) {
    if (failedWith(error, ErrorCodes.ERR_FORMAT_LEVEL)) return { items: [], complete: true };
    if (!failedWith(error, ErrorCodes.ERR_FORBIDDEN)) throw error;
  }
  const main = await caller
    .read("main", (books) => books.chart())
    .catch((error: unknown) => {
      if (!failedWith(error, ErrorCodes.ERR_FORBIDDEN)) throw error;
    });
  return { items: main === undefined ? [] : [{ name: "main" }], complete: false };
}

/** Null unless the error concerns this entry alone, and nothing was booked for it. */
function ownProblem(error: unknown, { force = [] }: NewEntry): Problem | null {
  const isOwn =
    error instanceof Refused ||
    failedWith(error, ErrorCodes.ERR_FORMAT_LEVEL) ||
    (force.length > 0 && failedWith(error, ErrorCodes.ERR_FORBIDDEN));
  const problem = isOwn ? problemOf(error, true) : null;
  return problem !== null && problem.status < 500 ? problem : null;
}

/** If the cluster leaves one entry unanswered, the whole call fails, so that no caller overlooks it in a 200. */
async function postAll(books: Books, entries: readonly (NewEntry & { key: string })[]) {
  const failures: unknown[] = [];
  const results = await Promise.all(
    entries.map(({ key, ...entry }) =>
      books.post(key, entry).then(
        (posted) => ({ status: posted.replayed ? 200 : 201, entry: posted }),
        (error: unknown) => {
          const problem = ownProblem(error, entry);
          if (problem === null) return void failures.push(error);
          return { status: problem.status, problem };
        },
      ),
    ),
  );
  const booked = results.some((result) => result !== undefined && "entry" in result);
  if (failures.length > 0) {
    const unsent = failures.every((one) => one instanceof RequestError && one.outcome === "none");
    throw withOutcome(failures[0], unsent && !booked ? "none" : "unknown");
  }
  // The cluster may not have seen this caller at all.
  if (!booked) await books.chart();
  return { results };
}

const chartRoutes = [
  route(
    {
      id: "listBooks",
      method: "GET",
      path: "/v1/books",
      tag: "Books",
      summary: "List the books",
      result: schemas.BookList,
    },
    ({ caller }) => booksOf(caller),
  ),
  route(
    {
      id: "getChart",
      method: "GET",
      path: "/v1/books/{book}/chart",
      tag: "Books",
      summary: "Read the chart",
      params: { book },
      result: schemas.Chart,
    },
    ({ caller, params }) => chartOf(caller, params.book),
  ),
  route(
    {
      id: "defineChart",
      method: "PUT",
      path: "/v1/books/{book}/chart",
      tag: "Books",
      summary: "Create a book, or add to its chart",
      description:
        "An omitted field keeps its value, and `null` removes a limit. No type or decimals can change.",
      params: { book },
      query: { dryRun: optional(schemas.flag("Only shows what would change.")) },
      body: schemas.ChartPart,
      result: schemas.Defined,
      statuses: { 204: "Done.", 200: "A dry run, or the chart had a `revision`." },
    },
    async ({ caller, params, query, body }) => {
      const defined = await caller.write(params.book, (books) => books.define(body, query));
      return query.dryRun || body.revision !== undefined ? defined : undefined;
    },
  ),
  route(
    {
      id: "getLock",
      method: "GET",
      path: "/v1/books/{book}/lock",
      tag: "Books",
      summary: "Read the last locked day",
      params: { book },
      result: schemas.Lock,
    },
    async ({ caller, params }) => ({ through: (await chartOf(caller, params.book)).lockedThrough }),
  ),
  route(
    {
      id: "lockPeriod",
      method: "PUT",
      path: "/v1/books/{book}/lock",
      tag: "Books",
      summary: "Refuse entries up to a day",
      params: { book },
      body: schemas.NewLock,
    },
    ({ caller, params, body }) => caller.write(params.book, (books) => books.lock(body)),
  ),
];

const entryRoutes = [
  route(
    {
      id: "postEntry",
      method: "PUT",
      path: "/v1/books/{book}/entries/{key}",
      tag: "Entries",
      summary: "Post an entry",
      description: "Books all lines or none. After a 503 or no answer, repeat it unchanged.",
      params: { book, key },
      query: { dryRun: optional(schemas.flag("Only checks the entry.")) },
      body: schemas.NewEntry,
      result: schemas.Posted,
      statuses: { 201: "Booked now.", 200: "Booked before, or a dry run." },
    },
    async ({ caller, params, query, body, reply }) => {
      const posted = await caller.write(params.book, (books) =>
        books.post(params.key, body, query),
      );
      reply.code(posted.replayed || query.dryRun ? 200 : 201);
      return posted;
    },
  ),
  route(
    {
      id: "postEntries",
      method: "POST",
      path: "/v1/books/{book}/entries",
      tag: "Entries",
      summary: "Post many entries",
      description:
        "Each is booked or refused on its own, in order. Check every result. " +
        "If the body does not fit its schema, none is booked.",
      params: { book },
      body: schemas.Bulk,
      result: schemas.BulkResults,
      weight: 4 * limits.listBytes,
    },
    ({ caller, params, body }) =>
      caller.write(params.book, (books) => postAll(books, body.entries)),
  ),
  route(
    {
      id: "getEntry",
      method: "GET",
      path: "/v1/books/{book}/entries/{key}",
      tag: "Entries",
      summary: "Read an entry",
      params: { book, key },
      query: { knownAt },
      result: schemas.Entry,
    },
    async ({ caller, params: { book, key }, query }) => {
      const entry = await caller.read(book, (books) => books.entry(key, query));
      return found(entry, "entry_not_found", `there is no entry ${JSON.stringify(key)}`);
    },
  ),
  route(
    {
      id: "listEntries",
      method: "GET",
      path: "/v1/books/{book}/entries",
      tag: "Entries",
      summary: "Search entries",
      params: { book },
      query: {
        ...period,
        account: under,
        tag,
        state: optional(schemas.oneOf(["held"], "Only open holds.")),
        key: optional(schemas.text("Only this entry. No path can name the keys `.` and `..`.")),
        order,
        ...paging,
        format,
      },
      result: schemas.pageOf(schemas.Entry, "EntryPage"),
      streams: csvType,
      weight: limits.listBytes,
    },
    async ({ caller, params: { book }, query, reply }) => {
      const { after, limit, format, key, tag, ...filter } = query;
      let list = listIn(caller, book, (books) => books.entries({ ...filter, tags: tagsOf(tag) }));
      if (key !== undefined) {
        const { knownAt, order: _, ...others } = filter;
        if (Object.keys(others).length > 0 || (tag ?? after) !== undefined) {
          throw malformed("key takes no other filter than knownAt");
        }
        const entry = await caller.read(book, (books) => books.entry(key, { knownAt }));
        list = listOf(async () => ({ items: entry === undefined ? [] : [entry] }));
      }
      if (!wantsCsv(reply, query)) return list.page({ after, limit });
      return sendCsv(reply, "entries", entrySheet, list);
    },
  ),
];

const accountRoutes = [
  route(
    {
      id: "listAccounts",
      method: "GET",
      path: "/v1/books/{book}/accounts",
      tag: "Accounts",
      summary: "List the names that were used or updated",
      params: { book },
      query: { under, tag, ...paging },
      result: schemas.pageOf(schemas.NamedAccount, "NamedAccountPage"),
      weight: limits.listBytes,
    },
    ({ caller, params, query: { under, tag, ...page } }) =>
      listIn(caller, params.book, (books) => books.accounts({ under, tags: tagsOf(tag) })).page(
        page,
      ),
  ),
  route(
    {
      id: "getAccount",
      method: "GET",
      path: "/v1/books/{book}/accounts/{name}",
      tag: "Accounts",
      summary: "Read an account's type and settings",
      params: { book, name },
      result: schemas.NamedAccount,
    },
    async ({ caller, params: { book, name } }) => {
      const account = await caller.read(book, (books) => books.account(name));
      return found(account, "unknown_account", `the chart has no account ${name}`);
    },
  ),
  route(
    {
      id: "updateAccount",
      method: "PATCH",
      path: "/v1/books/{book}/accounts/{name}",
      tag: "Accounts",
      summary: "Replace the given settings",
      description: "`null` removes a title, and returns a limit to the chart's.",
      params: { book, name },
      body: schemas.Settings,
    },
    ({ caller, params, body }) =>
      caller.write(params.book, (books) => books.update(params.name, body)),
  ),
  route(
    {
      id: "getBalance",
      method: "GET",
      path: "/v1/books/{book}/accounts/{name}/balance",
      tag: "Accounts",
      summary: "Read the balance of a name and all below it",
      params: { book, name },
      query: { currency, through, knownAt, exact: optional(schemas.exact) },
      result: schemas.Balance,
    },
    ({ caller, params, query: { currency, ...at } }) =>
      caller.read(params.book, (books) => books.balance(params.name, currency, at)),
  ),
];

export const bookRoutes: readonly Route[] = [...chartRoutes, ...entryRoutes, ...accountRoutes];
