/** Reports and the general ledger as sheets (sheets.ts) and as JSON. All stream, so no report has to fit in memory. */

import { malformed } from "../../books/input.ts";
import type {
  GeneralLedgerEntry,
  ReportOptions,
  ReportStream,
  ReportSummary,
  Row,
} from "../../books/types.ts";
import { Refused } from "../../protocol/books/refused.ts";
import {
  currencyOf,
  figureIfAny,
  figureOf,
  forceText,
  type Items,
  moneyLike,
  type Sheet,
  unitsOf,
} from "./sheets.ts";
import { jsonLine } from "./text-forms.ts";

/** A report's `excludeTags`, from a repeated option or parameter. */
export function tagListsOf(
  what: string,
  written: readonly string[] = [],
): Record<string, string[]> {
  const lists = new Map<string, string[]>();
  for (const tag of written) {
    const end = tag.indexOf("=");
    if (end < 1) throw malformed(what, "NAME=VALUE", tag);
    const name = tag.slice(0, end);
    if (!lists.has(name)) lists.set(name, []);
    lists.get(name)!.push(tag.slice(end + 1));
  }
  return Object.fromEntries(lists);
}

/** A report's `by`, from two options or parameters. @param what - Their names. */
export function byOf(what: string, tag?: string, accountTag?: string): ReportOptions["by"] {
  if (tag === undefined) return accountTag === undefined ? undefined : { accountTag };
  if (accountTag !== undefined) throw new Refused("malformed", `give ${what}, not both`);
  return { tag };
}

/** Some rows of a report. The last part has none, and stands for the totals. */
export interface ReportPart {
  readonly report: ReportSummary;
  readonly rows?: readonly Row[];
}

export async function* partsOf(reports: Items<ReportStream>): AsyncGenerator<ReportPart> {
  for await (const report of reports) {
    for await (const rows of report.pages) yield { report, rows };
    yield { report };
  }
}

/** A row or a total. Totals have no account, so no name can pass for one. */
export type ReportLine = Partial<Omit<Row, "type">> & { readonly type: string };

const earnings = [
  ["retained earnings", "retainedEarnings"],
  ["current earnings", "currentEarnings"],
  ["net income", "netIncome"],
] as const;

export function totalLinesOf(report: ReportSummary): ReportLine[] {
  const { totals, netIncome, columns = [] } = report;
  const sum = (side: "debits" | "credits") =>
    moneyLike(
      totals.reduce((units, total) => units + unitsOf(total[side]), 0n),
      netIncome,
    );
  return [
    ...totals.map((total) => ({ ...total, type: `total ${total.type}` })),
    { type: "total", debits: sum("debits"), credits: sum("credits") },
    ...earnings.flatMap(([type, field]) => {
      const amount = report[field];
      if (amount === undefined) return [];
      return { type, closing: amount, amount, amounts: columns.map((column) => column[field]!) };
    }),
  ];
}

export const movements = ["opening", "debits", "credits", "closing"] as const;

/** A year can be a column twice, so the comparison has a name of its own. */
export const labelsOf = ({ columns = [] }: ReportSummary): string[] =>
  columns.map(({ label, previousYear }) => (previousYear ? `previous ${label}` : label));

/** A script may add the `closing` of all rows that are no total, which must not count the net income twice. */
const withEarningsOnce = (line: ReportLine): ReportLine =>
  line.type.endsWith(" earnings") ? { ...line, closing: "" } : line;

/** @param first - All reports of the sheet have its columns. @param isDivided - They were asked for with `by`. */
export function reportSheet(first: ReportSummary, isDivided: boolean): Sheet<ReportPart> {
  const labels = labelsOf(first);
  const about = ["title", "from", "through", "known_at", "other_currencies"];
  // A tag may have any value, also an empty one, so no text in `dimension` could stand for none.
  if (isDivided) about.push("dimension", "tagged");
  return {
    columns: ["account", "type", ...movements, "currency", "amount", ...about, ...labels],
    figures: [...movements, "amount", ...labels],
    rowsOf({ report, rows }) {
      const { currency, from = "", through = "", knownAt, otherCurrencies = [] } = report;
      const others = rows === undefined ? otherCurrencies.join(" ") : "";
      return (rows ?? totalLinesOf(report).map(withEarningsOnce)).map((line: ReportLine) => [
        line.account ?? "",
        line.type,
        ...movements.map((name) => figureIfAny(line[name])),
        currency,
        figureIfAny(line.amount),
        line.title ?? "",
        from,
        through,
        knownAt,
        others,
        ...(isDivided ? [line.dimension ?? "", rows ? String(line.dimension !== null) : ""] : []),
        ...labels.map((_, at) => figureIfAny(line.amounts?.[at])),
      ]);
    },
  };
}

/** What `report` returns, on one line. */
export async function* reportJson({
  pages,
  rest,
  ...summary
}: ReportStream): AsyncGenerator<string> {
  let separator = "";
  yield `${jsonLine(summary).slice(0, -1)},"rows":[`;
  for await (const rows of pages) {
    yield separator + jsonLine(rows).slice(1, -1);
    separator = ",";
  }
  yield rest().next === undefined ? "]}" : `],${jsonLine(rest()).slice(1)}`;
}

/** One row for each posting, so the sums of `debit` and `credit` by account are those of the trial balance. */
export const generalLedgerSheet: Sheet<GeneralLedgerEntry> = {
  columns: [
    ...["date", "key", "line", "account", "title", "type", "debit", "credit", "currency"],
    ...["counter_account", "memo", "line_memo", "recorded", "by", "verified", "tags", "state"],
    ...["reverses", "settles", "followers", "force"],
  ],
  figures: ["line", "debit", "credit"],
  rowsOf(entry) {
    const { date, key, memo = "", recorded, by, state, reverses = "", settles = "" } = entry;
    const verified = String(entry.verified);
    const tags = entry.tags ? jsonLine(entry.tags) : "";
    const followers = entry.followers.length > 0 ? jsonLine(entry.followers) : "";
    const force = entry.force ? forceText(entry.force) : "";
    return entry.postings.map((posting) => {
      const { line, account, title = "", type, side, amount, counterAccount } = posting;
      const debit = side === "debit" ? figureOf(amount) : "";
      const credit = side === "debit" ? "" : figureOf(amount);
      // biome-ignore format: The cells stand in the lines of their columns. Spreading those lines would be slow.
      return [
        date, key, String(line + 1), account, title, type, debit, credit, currencyOf(amount),
        counterAccount, memo, posting.memo ?? "", recorded, by, verified, tags, state,
        reverses, settles, followers, force,
      ];
    });
  },
};
