/**
 * The routes of statements, reports and the general ledger.
 *
 * Invariant: no route holds a whole report. JSON that failed halfway lacks its closing brace, so it never looks complete.
 */
import type { FastifyReply } from "fastify";
import { reportLimits } from "../../books/reports/question.ts";
import {
  byOf,
  generalLedgerSheet,
  partsOf,
  reportJson,
  reportSheet,
  tagListsOf,
} from "../../formats/sheets/report-sheets.ts";
import { statementSheet } from "../../formats/sheets/sheets.ts";
import { inChunks } from "../../formats/sheets/text-forms.ts";
import {
  accountTagFilter,
  book,
  format,
  listIn,
  match,
  period,
  tag,
  tags,
  tagsOf,
  under,
} from "./book-routes.ts";
import { limits } from "./limits.ts";
import { GeneralLedgerPage, kind, Report, StatementPage } from "./report-schemas.ts";
import { type Route, route } from "./route.ts";
import {
  currency,
  flag,
  integer,
  listOf,
  name,
  oneOf,
  optional,
  order,
  paging,
  statedSide,
  text,
} from "./schemas.ts";
import { beginStream, csvType, sendCsv, wantsCsv, written } from "./streams.ts";

const option = (description: string) => optional(flag(description));

const statementRoute = route(
  {
    id: "getStatement",
    method: "GET",
    path: "/v1/books/{book}/accounts/{name}/statement",
    tag: "Accounts",
    summary: "List the changes of an account or a group, with its running balance",
    description: "The first page has a `summary` with the opening and closing balance.",
    params: { book, name },
    query: {
      currency,
      ...period,
      order,
      ...paging,
      format,
      exact: option("True: only this account. Default: with the names below it, as in a balance."),
      side: statedSide,
      counterAccounts: option("Default: true for a group and in CSV."),
    },
    result: StatementPage,
    streams: csvType,
    weight: limits.listBytes,
  },
  ({ caller, params: { book, name }, query, reply }) => {
    const { after, limit, format, currency, ...options } = query;
    const asCsv = wantsCsv(reply, query);
    if (asCsv) options.counterAccounts ??= true;
    const list = listIn(caller, book, (books) => books.statement(name, currency, options));
    return asCsv ? sendCsv(reply, "statement", statementSheet, list) : list.page({ after, limit });
  },
);

/** A short answer is returned like any other, so that it has a length, and an error still has its status. */
async function sendJson(reply: FastifyReply, pieces: AsyncIterable<string>): Promise<unknown> {
  const chunks = inChunks(pieces);
  const first = await chunks.next();
  const second = await chunks.next();
  if (second.done) return JSON.parse(first.value);
  const response = beginStream(reply, { "content-type": "application/json; charset=utf-8" });
  if (!(await written(response, first.value + second.value))) return;
  for await (const chunk of chunks) if (!(await written(response, chunk))) return;
  return void response.end();
}

const reportRoute = route(
  {
    id: "getReport",
    method: "GET",
    path: "/v1/books/{book}/reports/{kind}",
    tag: "Reports",
    summary: "Compute a report",
    description: "Without `limit`, all rows are streamed. That is faster than reading all pages.",
    params: { book, kind },
    query: {
      currency,
      ...period,
      under,
      depth: optional(integer(1, 1000, "Sums names with the same first so many parts.")),
      limit: optional(integer(1, reportLimits.pageRows, "Only so many rows. Totals cover all.")),
      format,
      after: paging.after,
      columns: optional(
        oneOf(
          ["month", "quarter", "year"],
          "Divides the period, by default the fiscal year so far.",
        ),
      ),
      previousYear: option("Puts the year before beside each column, or beside the period."),
      excludeTag: optional(
        listOf(text(), {
          description:
            "NAME=VALUE. Leaves out the entries that have any of these, and their reversals.",
        }),
      ),
      hideZeros: option("Leaves out the rows whose amounts are all zero."),
      titles: option("Default: true for up to 10,000 rows."),
      otherCurrencies: option("Default: true."),
      match,
      ...accountTagFilter,
      tag,
      tags,
      byTag: optional(
        text(
          "Divides each row by this tag of entries. Here and in `tag`, a reversal or settlement takes a tag that it lacks from the entry that it follows.",
          "project",
        ),
      ),
      byAccountTag: optional(text("Divides each row by this tag of accounts instead.", "product")),
    },
    result: Report,
    streams: csvType,
    weight: limits.listBytes,
  },
  async ({ caller, visit, params: { book, kind }, query, reply }) => {
    const { currency, format, excludeTag, tag, accountTag, byTag, byAccountTag, ...others } = query;
    const asCsv = wantsCsv(reply, query);
    const options = {
      ...others,
      excludeTags: tagListsOf("excludeTag", excludeTag),
      tags: tagsOf(tag, query.tags),
      accountTags: tagsOf(accountTag, query.accountTags, "accountTag"),
      by: byOf("byTag or byAccountTag", byTag, byAccountTag),
      signal: visit.signal,
    };
    const free = await visit.placeForReport();
    // No row can leave until all accounts are read. Meanwhile the connection is silent, but not idle.
    const { socket } = reply.request.raw;
    const restartIdleTimer = (): void => void socket.setTimeout(socket.timeout ?? 0);
    const report = await caller.readLong(book, restartIdleTimer, (books) =>
      books.streamReport(kind, currency, options),
    );
    if (asCsv)
      return sendCsv(reply, kind, reportSheet(report, options.by !== undefined), partsOf([report]));
    return sendJson(reply, reportJson(report)).finally(free);
  },
);

const generalLedgerRoute = route(
  {
    id: "getGeneralLedger",
    method: "GET",
    path: "/v1/books/{book}/general-ledger",
    tag: "Reports",
    summary: "List every posting with its audit trail",
    params: { book },
    query: { ...period, account: under, currency: optional(currency), ...paging, format },
    result: GeneralLedgerPage,
    streams: csvType,
    weight: limits.listBytes,
  },
  ({ caller, params, query, reply }) => {
    const { after, limit, format, ...filter } = query;
    const list = listIn(caller, params.book, (books) => books.generalLedger(filter));
    if (!wantsCsv(reply, query)) return list.page({ after, limit });
    return sendCsv(reply, "general-ledger", generalLedgerSheet, list);
  },
);

export const reportRoutes: readonly Route[] = [statementRoute, reportRoute, generalLedgerRoute];
