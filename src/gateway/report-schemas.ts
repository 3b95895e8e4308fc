/** The answers of report-routes.ts. */
import * as Type from "typebox/type";
import { date, key, listOf, moment, money, name, object, optional, text, type } from "./schemas.ts";

export const StatementRow = object(
  { key, date, memo: optional(text()), change: money(), balance: money() },
  "StatementRow",
);

const total = { type, opening: money(), debits: money(), credits: money(), closing: money() };
export const Report = object(
  {
    knownAt: moment("Pass it as `knownAt` to get the same report again. Keep its microseconds."),
    rows: listOf(object({ account: name, ...total }, "ReportRow")),
    omitted: optional(Type.Integer({ description: "The rows beyond `limit`, if there are any." })),
    totals: listOf(object(total, "ReportTotal")),
    netIncome: money("Income less expenses."),
  },
  "Report",
);
