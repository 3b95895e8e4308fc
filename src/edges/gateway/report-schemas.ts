/** The answers of report-routes.ts. They are the types of books/reports/report-types.ts. */
import * as Type from "typebox/type";
import {
  currency,
  day,
  Entry,
  flag,
  key,
  listOf,
  moment,
  money,
  name,
  object,
  oneOf,
  optional,
  pageOf,
  side,
  text,
  type,
} from "./schemas.ts";

const count = (description: string) => Type.Integer({ description });
const names = (description: string) => optional(listOf(name, { description }));
const title = optional(text("The account's present title."));
const dimension = optional(
  Type.Union([text(), Type.Null()], {
    description: "With `byTag` or `byAccountTag`: the tag's value, or `null` for the rest.",
  }),
);
const knownAt = moment(
  "Pass it as `knownAt` to get the same figures again. Keep its microseconds.",
);
const from = day("The first effective date.");
const through = day("The last effective date.");
const movements = {
  opening: money("The balance before the period."),
  debits: money(),
  credits: money(),
  closing: money("The balance at the period's end."),
};

const StatementRow = object(
  {
    key,
    date: day("When the entry takes effect."),
    memo: optional(text()),
    change: money(),
    balance: money(),
    accounts: names("Only for a group: its accounts that the entry posted to."),
    counterAccounts: names("The other sides of the lines, without the group's own accounts."),
  },
  "StatementRow",
);
const StatementSummary = object(
  { exact: flag("False for a group."), side, knownAt, ...movements },
  "StatementSummary",
);
export const StatementPage = object(
  { ...pageOf(StatementRow, "").properties, summary: optional(StatementSummary) },
  "StatementPage",
);

export const kind = oneOf(["trial-balance", "balance-sheet", "income"]);
const total = {
  type,
  ...movements,
  amount: money("In an income statement, the period's amount. Otherwise `closing`."),
  amounts: optional(listOf(money(), { description: "The `amount` for each of the `columns`." })),
};
const earnings = {
  netIncome: money("Income less expenses: in the period, or for a balance sheet up to its end."),
  yearFrom: optional(day("In a balance sheet: the first day of its fiscal year.")),
  retainedEarnings: optional(money("In a balance sheet: `netIncome` before `yearFrom`.")),
  currentEarnings: optional(money("In a balance sheet: `netIncome` from `yearFrom` on.")),
};
const ReportColumn = object(
  {
    label: text(undefined, "2026-Q4"),
    from,
    through,
    previousYear: optional(flag("It is the year before the column to its left.")),
    ...earnings,
  },
  "ReportColumn",
);
export const Report = object(
  {
    kind,
    currency,
    from: optional(from),
    through: optional(through),
    knownAt,
    columns: optional(listOf(ReportColumn)),
    totals: listOf(object(total, "ReportTotal")),
    ...earnings,
    otherCurrencies: optional(listOf(currency, { description: "These have postings too." })),
    excludedEntries: optional(count("The entries that `excludeTag` has left out.")),
    rows: listOf(object({ account: name, title, dimension, ...total }, "ReportRow")),
    omitted: optional(count("The rows beyond `limit`, if there are any.")),
    next: optional(text("The `after` that continues with them.")),
  },
  "Report",
);

const Posting = object(
  {
    line: count("The position in the entry's lines, from 0."),
    account: name,
    title,
    type,
    side: oneOf(["debit", "credit"]),
    amount: money(),
    counterAccount: name,
    memo: optional(text("Of the line.")),
  },
  "Posting",
);
const {
  lines: _lines,
  hold: _hold,
  remaining: _remaining,
  reversible: _reversible,
  ...entryHead
} = Entry.properties;
export const GeneralLedgerPage = pageOf(
  object({ ...entryHead, postings: listOf(Posting) }, "GeneralLedgerEntry"),
  "GeneralLedgerPage",
);
