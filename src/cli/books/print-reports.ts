/** Reports and statements. CSV and JSON have every figure; a table has those that a person reads. */
import type {
  Books,
  ReportKind,
  ReportOptions,
  ReportStream,
  Row,
  StatementOptions,
  StatementRow,
  Tags,
} from "../../books/index.ts";
import {
  labelsOf,
  movements,
  partsOf,
  type ReportLine,
  type ReportPart,
  reportJson,
  reportSheet,
  totalLinesOf,
} from "../../formats/sheets/report-sheets.ts";
import {
  currencyOf,
  figureIfAny,
  figureOf,
  namesText,
  type Sheet,
  statementSheet,
  unitsOf,
} from "../../formats/sheets/sheets.ts";
import { csvText, jsonText, oneLine } from "../../formats/sheets/text-forms.ts";
import { formatCount } from "../../formats/terminal/output.ts";
import type { Terminal } from "../../formats/terminal/terminal.ts";
import { CommandError } from "../command-error.ts";
import { Progress } from "../progress.ts";
import type { BooksValues } from "./syntax.ts";
import { tableText } from "./table-text.ts";

type Format = BooksValues["format"];

async function* joined<T>(first: readonly T[], others: AsyncIterable<T>): AsyncGenerator<T> {
  yield* first;
  yield* others;
}

/**
 * Shows how far a long report has got, and lets Ctrl-C cancel it. A second one ends the process.
 * @param print - Gets the report's options for that, and a terminal whose output replaces the note.
 */
export async function withProgress(
  terminal: Terminal,
  print: (options: ReportOptions, terminal: Terminal) => Promise<void>,
): Promise<void> {
  const progress = new Progress(terminal);
  const stop = new AbortController();
  const cancel = (): void => stop.abort(new CommandError("the report was cancelled."));
  const onProgress: ReportOptions["onProgress"] = ({ scanned, reached }) => {
    const extent = `${formatCount(scanned)} records${reached ? `, up to ${reached}` : ""}`;
    progress.note(`read ${extent}; Ctrl-C cancels`);
  };
  const out = (text: string): void => {
    progress.clear();
    terminal.out(text);
  };
  process.once("SIGINT", cancel);
  try {
    await print({ signal: stop.signal, onProgress }, { ...terminal, out });
  } finally {
    process.off("SIGINT", cancel);
    progress.clear();
  }
}

/**
 * One report for each currency that has rows, or else for the first. All show the same moment.
 * @param onNothing - Is called last, if no currency has a row or any earnings.
 */
export async function* reportsIn(
  books: Books,
  kind: ReportKind,
  currencies: readonly string[],
  options: ReportOptions,
  onNothing?: () => void,
): AsyncGenerator<ReportStream> {
  let first: ReportStream | undefined;
  let isEmpty = true;
  let hasEarnings = false;
  for (const code of currencies) {
    const report = await books.streamReport(kind, code, {
      otherCurrencies: currencies.length === 1,
      ...options,
      knownAt: first?.knownAt ?? options.knownAt,
    });
    first ??= report;
    hasEarnings ||= unitsOf(report.netIncome) !== 0n;
    const page = await report.pages.next();
    if (page.done) continue;
    isEmpty = false;
    yield { ...report, pages: joined([page.value], report.pages) };
  }
  if (isEmpty && first !== undefined) yield first;
  if (isEmpty && !hasEarnings) onNothing?.();
}

const pairsOf = (tags: Tags = {}): string =>
  Object.entries(tags)
    .map((pair) => pair.join("="))
    .join(" and ");

/** For a report without rows, whose zeros would hide a misspelt tag or the wrong kind of filter. */
export function missingTagText({ accountTags, tags }: ReportOptions): string | undefined {
  const [ofAccounts, ofEntries] = [pairsOf(accountTags), pairsOf(tags)];
  if (ofAccounts && ofEntries)
    return (
      `nothing in this report has ${ofAccounts} on its account and ${ofEntries} on its entry; ` +
      "check the spelling, or try --account-tag or --tag alone."
    );
  if (ofAccounts)
    return `no account in this report has ${ofAccounts}; check the spelling, or use --tag for a tag of entries.`;
  if (ofEntries)
    return `no entry in this report has ${ofEntries}; check the spelling, or use --account-tag for a tag of accounts.`;
  return undefined;
}

export async function* postedIn(books: Books, codes: readonly string[], options: ReportOptions) {
  const bare = { ...options, titles: false, otherCurrencies: false };
  for await (const { rows = [] } of partsOf(reportsIn(books, "trial-balance", codes, bare)))
    yield* rows.map(({ account, type, closing }) => ({ account, type, posted: closing }));
}

export async function* reportsText(
  reports: AsyncGenerator<ReportStream>,
  asked: ReportOptions,
  format: Format,
): AsyncGenerator<string> {
  if (format === "json") {
    let separator = "\n";
    yield "[";
    for await (const report of reports) {
      yield separator;
      yield* reportJson(report);
      separator = ",\n";
    }
    yield "\n]\n";
    return;
  }
  const first = await reports.next();
  if (first.done) return;
  const all = joined([first.value], reports);
  if (format === "csv")
    return yield* csvText(reportSheet(first.value, asked.by !== undefined), partsOf(all));
  for await (const report of all) yield* reportTable(report, asked);
  yield `known at ${first.value.knownAt}\n`;
}

const headings: Record<ReportKind, string> = {
  "trial-balance": "Trial balance",
  "balance-sheet": "Balance sheet",
  income: "Income statement",
};

/** So that a printed part of the book does not pass for all of it. */
function* filterLines({
  match,
  accountTags = {},
  tags = {},
  by,
}: ReportOptions): Generator<string> {
  if (match !== undefined) yield `Only accounts that match ${match}.`;
  for (const [what, wanted] of Object.entries({ accounts: accountTags, entries: tags })) {
    const pairs = pairsOf(wanted);
    if (pairs) yield `Only ${what} with ${pairs}.`;
  }
  if (by?.tag !== undefined) yield `Divided by the tag ${by.tag} of entries.`;
  if (by?.accountTag !== undefined) yield `Divided by the tag ${by.accountTag} of accounts.`;
}

async function* reportTable(report: ReportStream, asked: ReportOptions): AsyncGenerator<string> {
  const { kind, currency, from, through, yearFrom, excludedEntries, otherCurrencies = [] } = report;
  const period = [from && `from ${from}`, through && `through ${through}`].filter(Boolean);
  yield `${headings[kind]} in ${currency}, ${period.join(" ") || "all dates"}\n`;
  for (const line of filterLines(asked)) yield `${oneLine(line)}\n`;
  if (yearFrom !== undefined) yield `The fiscal year began on ${yearFrom}.\n`;
  if (excludedEntries !== undefined)
    yield `Entries left out by their tags: ${formatCount(excludedEntries)}.\n`;
  if (otherCurrencies.length > 0)
    yield `There are also amounts in ${otherCurrencies.join(", ")}; leave out --currency to see them.\n`;
  yield "\n";
  yield* tableText(screenSheet(report), partsOf([report]), ["title", "dimension"]);
  yield "\n";
}

/** Columns take the place of the movements, and only an income statement has a sum across them. */
function screenSheet(report: ReportStream): Sheet<ReportPart> {
  const labels = labelsOf(report);
  const periods = report.columns?.filter(({ previousYear }) => !previousYear).length;
  const fields: Exclude<keyof Row, "amounts" | "dimension">[] =
    labels.length === 0 ? [...movements] : [];
  if (report.kind === "income" && periods !== 1) fields.push("amount");
  const figuresOf = (line: ReportLine): string[] => [
    ...labels.map((_, at) => figureIfAny(line.amounts?.[at])),
    ...fields.map((field) => figureIfAny(line[field])),
  ];
  // The period's net income is not the sum of the closing balances above it.
  const totals = totalLinesOf(report)
    .map((line) => (report.kind === "income" && !line.opening ? { ...line, closing: "" } : line))
    .filter((line) => figuresOf(line).some((figure) => figure !== ""));
  return {
    columns: ["account", "title", "dimension", "type", ...labels, ...fields, "currency"],
    figures: [...labels, ...fields],
    rowsOf: ({ rows = totals }: { rows?: readonly ReportLine[] }) =>
      rows.map((line) => {
        const { account = "", title = "", dimension = "", type } = line;
        return [account, title, dimension ?? "(none)", type, ...figuresOf(line), report.currency];
      }),
  };
}

/** Names in one cell of a table. */
const namesShownMax = 3;

function someOf(names: readonly string[] = []): string {
  const more = names.length - namesShownMax;
  return namesText(names.slice(0, namesShownMax)) + (more > 0 ? ` and ${more} more` : "");
}

/** restore/undo/list-forms.ts reads this table. */
const statementScreen: Sheet<StatementRow> = {
  columns: ["date", "key", "change", "balance", "currency", "memo", "accounts", "counter_accounts"],
  figures: statementSheet.figures,
  rowsOf({ date, key, change, balance, memo = "", accounts, counterAccounts }) {
    const amounts = [figureIfAny(change), figureOf(balance), currencyOf(balance)];
    return [[date, key, ...amounts, memo, someOf(accounts), someOf(counterAccounts)]];
  },
};

/** @param note - Tells a person what the table leaves out. */
export async function* statementText(
  books: Books,
  [name, code, options]: [string, string, StatementOptions],
  { format, zeros }: Pick<BooksValues, "format" | "zeros">,
  note: (text: string) => void,
): AsyncGenerator<string> {
  const list = (more?: StatementOptions) => books.statement(name, code, { ...options, ...more });
  if (format === "json") return yield* jsonText(list({ counterAccounts: true }));
  if (format === "csv") return yield* csvText(statementSheet, list({ counterAccounts: true }));
  const { exact, side, knownAt, opening, closing } = (await list().page({ limit: 1 })).summary!;
  let hidden = 0;
  async function* rows(): AsyncGenerator<StatementRow> {
    const memo = side === undefined ? "" : `${side}s count as positive`;
    yield { date: "", key: "opening balance", change: "", balance: opening, memo };
    for await (const row of list({ exact, knownAt, counterAccounts: true })) {
      if (zeros || unitsOf(row.change) !== 0n) yield row;
      else hidden += 1;
    }
    yield { date: "", key: "closing balance", change: "", balance: closing };
  }
  yield* tableText(statementScreen, rows(), ["accounts"]);
  if (hidden > 0)
    note(`entries that change nothing are left out (${formatCount(hidden)}); --zeros lists them.`);
}
