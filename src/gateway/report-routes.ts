/** The routes of statements and reports. */
import type { Books } from "../books/types.ts";
import { reportSheet, statementSheet } from "../import-export/export/sheets.ts";
import { book, format, listIn, period, under } from "./book-routes.ts";
import { limits } from "./limits.ts";
import { Report, StatementRow } from "./report-schemas.ts";
import { type Route, route } from "./route.ts";
import * as schemas from "./schemas.ts";
import { currency, name, optional, order, paging } from "./schemas.ts";
import { csvType, sendCsv, wantsCsv } from "./streams.ts";

const statementRoute = route(
  {
    id: "getStatement",
    method: "GET",
    path: "/v1/books/{book}/accounts/{name}/statement",
    tag: "Accounts",
    summary: "List an account's changes with its running balance",
    params: { book, name },
    query: { currency, ...period, order, ...paging, format },
    result: schemas.pageOf(StatementRow, "StatementPage"),
    streams: csvType,
    weight: limits.listBytes,
  },
  ({ caller, params: { book, name }, query, reply }) => {
    const { after, limit, format, currency, ...period } = query;
    const list = listIn(caller, book, (books) => books.statement(name, currency, period));
    if (!wantsCsv(reply, query)) return list.page({ after, limit });
    return sendCsv(reply, "statement", statementSheet, list);
  },
);

const reportRoute = route(
  {
    id: "getReport",
    method: "GET",
    path: "/v1/books/{book}/reports/{kind}",
    tag: "Reports",
    summary: "Compute a report",
    params: { book, kind: schemas.oneOf(["trial-balance", "balance-sheet", "income"]) },
    query: {
      currency,
      ...period,
      under,
      depth: optional(schemas.integer(1, 1000, "Sums names with the same first so many parts.")),
      limit: optional(
        schemas.integer(1, limits.smallReportRows, "Only so many rows. Totals cover all."),
      ),
      format,
    },
    result: Report,
    streams: csvType,
    weight: limits.listBytes,
  },
  async ({ caller, visit, params: { book, kind }, query, reply }) => {
    const { currency, format, limit = Number.POSITIVE_INFINITY, ...options } = query;
    const asCsv = wantsCsv(reply, query);
    const free = await visit.placeForReport();
    const compute = (books: Books) => books.report(kind, currency, options);
    const report = await caller.readLong(book, () => visit.checkWanted(), compute);
    const omitted = report.rows.splice(limit).length || undefined;
    if (report.rows.length <= limits.smallReportRows) free();
    return asCsv ? sendCsv(reply, kind, reportSheet, [report]) : { ...report, omitted };
  },
);

export const reportRoutes: readonly Route[] = [statementRoute, reportRoute];
