/** Searches by words, amounts and balances. One request scans a bounded stretch, and the caller cancels by not asking for the next. */
import type { TProperties, TSchema } from "typebox";
import * as Type from "typebox/type";
import { requireValues } from "../../books/missing.ts";
import { accountTagFilter, book, match, period, tag, tags, tagsOf, under } from "./book-routes.ts";
import { limits } from "./limits.ts";
import { type Route, route } from "./route.ts";
import * as schemas from "./schemas.ts";
import { optional, order, paging, text } from "./schemas.ts";

const description =
  "A page looks at up to 5,000 of them, so it may be empty. The search is complete when `next` is absent.";

const words = (where: string, example: string) =>
  optional(text(`Each word must occur in ${where}. Case and accents do not count.`, example));

/** A text without words would find everything. */
function worded<Search extends { text?: string }>(search: Search): Search {
  requireValues("strict", "a query", search);
  return search;
}

const scanOf = (item: TSchema, title: string, more: TProperties = {}) =>
  schemas.object(
    {
      ...schemas.pageOf(item, title).properties,
      scanned: Type.Integer({ description: "How many this page has looked at." }),
      ...more,
    },
    title,
  );

export const searchRoutes: readonly Route[] = [
  route(
    {
      id: "findEntries",
      method: "GET",
      path: "/v1/books/{book}/search/entries",
      tag: "Entries",
      summary: "Find entries by words or by amount",
      description,
      params: { book },
      query: {
        text: words("a memo, the key or a tag's value", "rent march"),
        amount: optional(
          text(
            "Of a line, of the whole entry, or of one account in it. The currency may be left out. `10..15` is a range.",
            "12.50 USD",
          ),
        ),
        ...period,
        account: under,
        tag,
        tags,
        order,
        ...paging,
      },
      result: scanOf(schemas.Entry, "EntryScan", {
        reached: optional(schemas.day("With `next`: the date at which the search continues.")),
      }),
      weight: 4 * limits.listBytes,
    },
    ({ caller, visit: { signal }, params, query: { after, limit, tag, tags, ...search } }) =>
      caller.read(params.book, (books) =>
        books
          .findEntries({ ...worded(search), tags: tagsOf(tag, tags), signal })
          .page({ after, limit }),
      ),
  ),
  route(
    {
      id: "findAccounts",
      method: "GET",
      path: "/v1/books/{book}/search/accounts",
      tag: "Accounts",
      summary: "Find accounts by parts of their names and titles",
      description,
      params: { book },
      query: { text: words("the name or the title", "ada"), under, tag, tags, ...paging },
      result: scanOf(schemas.NamedAccount, "NamedAccountScan"),
      weight: 4 * limits.listBytes,
    },
    ({ caller, visit: { signal }, params, query: { after, limit, tag, tags, ...search } }) =>
      caller.read(params.book, (books) =>
        books
          .findAccounts({ ...worded(search), tags: tagsOf(tag, tags), signal })
          .page({ after, limit }),
      ),
  ),
  route(
    {
      id: "listBalances",
      method: "GET",
      path: "/v1/books/{book}/balances",
      tag: "Accounts",
      summary: "Find accounts by their balance",
      description,
      params: { book },
      query: {
        currency: schemas.currency,
        match,
        min: optional(schemas.money("The least available balance, inclusive.")),
        max: optional(schemas.money("The greatest available balance, inclusive.")),
        through: period.through,
        knownAt: period.knownAt,
        tag,
        tags,
        ...accountTagFilter,
        ...paging,
      },
      result: scanOf(schemas.AccountBalance, "AccountBalanceScan"),
      weight: 4 * limits.listBytes,
    },
    ({
      caller,
      visit: { signal },
      params,
      query: { currency, after, limit, tag, tags, accountTag, accountTags, ...filter },
    }) =>
      caller.read(params.book, (books) =>
        books
          .balances(currency, {
            ...filter,
            tags: tagsOf(tag, tags),
            accountTags: tagsOf(accountTag, accountTags, "accountTag"),
            signal,
          })
          .page({ after, limit }),
      ),
  ),
];
