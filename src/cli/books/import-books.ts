/** `pacioli books import`: runs the import of a journal, and prints what it understood, left out and booked. */
import { setFlagsFromString } from "node:v8";
import type { Books } from "../../books/index.ts";
import { refuseExisting, writeOutput } from "../../formats/output-file.ts";
import { jsonLine, oneLine } from "../../formats/sheets/text-forms.ts";
import { shown } from "../../formats/tables/table.ts";
import { countOf, formatCount, formatTable } from "../../formats/terminal/output.ts";
import type { Terminal } from "../../formats/terminal/terminal.ts";
import {
  type ImportOptions,
  type ImportResult,
  importJournal,
  surveyJournal,
} from "../../tools/journal-import/import-journal.ts";
import type { ProposedChart } from "../../tools/journal-import/proposed-chart.ts";
import { CommandError } from "../command-error.ts";
import { userPath } from "../paths.ts";
import { Progress } from "../progress.ts";
import { readingRules } from "./statement-reading.ts";
import type { BooksValues } from "./syntax.ts";
import { forCommand } from "./with-books.ts";

const listedMax = 20;

const rowsText = (count: number, { rows }: ImportResult): string =>
  `${formatCount(count)} of ${countOf(rows, "row")}`;
const moreText = ({ length }: readonly unknown[]): string =>
  `and ${formatCount(length - listedMax)} more (--json lists all)`;

function optionsOf(values: BooksValues, progress: Progress): ImportOptions {
  const { source, currency, encoding } = values;
  let drawn = "";
  return {
    source,
    currency,
    encoding,
    ...readingRules(values),
    dryRun: values["dry-run"],
    skipUnknownColumns: values["skip-unknown-columns"],
    bookSimilar: values["book-similar"],
    refuseSimilar: values["refuse-similar"],
    onProgress(step, share) {
      const state = `${step} ${Math.floor(100 * share)}`;
      if (state !== drawn) progress.show(step, share, 1, 0);
      drawn = state;
    },
  };
}

function overview({
  columns,
  layout,
  from = "",
  through = "",
  totals,
  newAccounts = [],
}: ImportResult): string {
  const side = layout === "two-accounts" ? "account" : "amount";
  const words: Record<string, string> = {
    debit: `debit ${side}`,
    credit: `credit ${side}`,
    unused: "(not needed)",
    unknown: "(unknown, left out)",
    skip: "(left out)",
  };
  const table = (head: string[], rows: string[][], isNumber?: boolean[]): string =>
    rows.length === 0
      ? ""
      : `${formatTable(
          head,
          rows.map((row) => row.map(oneLine)),
          isNumber,
        ).trimEnd()}\n\n`;
  const accounts = newAccounts
    .slice(0, listedMax)
    .map(({ name, type, title }) => [name, type ?? "(not in the chart)", title]);
  if (newAccounts.length > listedMax) accounts.push([moreText(newAccounts), "", ""]);
  return (
    table(
      ["column", "read as"],
      columns.map(({ name, role }) => [name, words[role] ?? role]),
    ) +
    table(
      ["from", "through", "debits", "credits"],
      totals.map(({ debits, credits }) => [from, through, debits, credits]),
    ) +
    table(["new account", "type", "title"], accounts, [false, false, false])
  );
}

function* remarks(
  path: string,
  { columns, notices, problems, absent }: ImportResult,
): Generator<string> {
  const unknown = columns.filter(({ role }) => role === "unknown").map(({ name }) => shown(name));
  if (unknown.length > 0) yield `left out the values in ${unknown.join(", ")}.`;
  // Each kind has its own list, so that many changed memos do not hide one reversal.
  const kinds = [...new Set(notices.map(({ code }) => code))].filter((code) => code !== "similar");
  for (const list of [
    ...kinds.map((kind) => notices.filter(({ code }) => code === kind)),
    problems,
  ]) {
    for (const { line, message } of list.slice(0, listedMax))
      yield `'${path}', line ${line}: ${forCommand(message)}`;
    if (list.length > listedMax) yield `${moreText(list)}.`;
  }
  // Payments that recur look the same, so they get only one line.
  const [similar, ...more] = notices.filter(({ code }) => code === "similar");
  if (similar !== undefined && problems.length === 0)
    yield `'${path}', line ${similar.line}: ${similar.message}${more.length === 0 ? "" : ` --json lists ${formatCount(more.length)} more like it.`}`;
  if (absent.length > 0 && problems.length === 0)
    yield `the file lacks ${formatCount(absent.length)} of the entries imported earlier for its dates, such as ${absent[0]}; if you deleted or changed their rows, take them back with 'pacioli books reverse'.`;
}

function refusal(result: ImportResult): CommandError {
  const { problems, booked, layout } = result;
  const what =
    layout === "two-accounts"
      ? `refused ${rowsText(new Set(problems.map(({ line }) => line)).size, result)}`
      : `found ${countOf(problems.length, "problem")}`;
  const hint = problems.some(({ code }) => code === "unknown_account")
    ? " --write-chart=chart.json proposes the missing accounts."
    : "";
  return new CommandError(
    `${what} and booked ${booked === 0 ? "nothing" : rowsText(booked, result)}; correct that and import the file again.${hint}`,
  );
}

function outcome(result: ImportResult, isDry: boolean): string {
  const { rows, existing, entries, layout, notices } = result;
  const as =
    layout === "one-account" && entries > 0 ? ` as ${countOf(entries, "entry", "entries")}` : "";
  const earlier = existing === 0 ? "" : `; ${formatCount(existing)} booked earlier`;
  const skipped = notices.filter(({ code }) => code === "skipped").length;
  const left = skipped === 0 ? "" : `; ${formatCount(skipped)} more left out`;
  return `${isDry ? "would book" : "booked"} ${rowsText(rows - existing, result)}${as}${earlier}${left}`;
}

/** Each account has one line, for editing. Returns what to do next. */
async function writeChart(
  path: string,
  { zone, currencies, accounts }: ProposedChart,
): Promise<string> {
  const lines = Object.entries(accounts).map(
    ([name, rule]) => `\n    ${jsonLine(name)}: ${jsonLine(rule)}`,
  );
  const text = `{\n  "zone": ${jsonLine(zone)},\n  "currencies": ${jsonLine(currencies)},\n  "accounts": {${lines.join(",")}\n  }\n}\n`;
  await writeOutput(userPath(path), (file) => file.append(Buffer.from(text)));
  const open = [
    zone === "?" && "a time zone such as Europe/London",
    Object.values(currencies).includes("?") && "the decimals of that currency",
    Object.values(accounts).some(({ type }) => type === "?") &&
      "asset, liability, equity, income or expense",
  ].filter(Boolean);
  const task = open.length > 0 ? `replace each "?" with ${open.join(", or with ")}` : "check it";
  return `wrote '${path}' and booked nothing; ${task}, then give it to 'pacioli books define'`;
}

export async function importBooks(
  books: Books,
  file: string,
  values: BooksValues,
  terminal: Terminal,
): Promise<void> {
  const path = userPath(file);
  const chartPath = values["write-chart"];
  if (chartPath !== undefined) refuseExisting(userPath(chartPath));
  else if ((await books.chart()) === undefined) {
    throw new CommandError(
      `the ledger has no book '${values.book}'; check --book, or create it with 'pacioli books define'. --write-chart=chart.json proposes its chart.`,
    );
  }
  // The vouchers stay in memory, and V8 would let garbage grow to three times their size before it collects any.
  setFlagsFromString("--heap-growing-percent=40");
  const progress = new Progress(terminal);
  const run = chartPath === undefined ? importJournal : surveyJournal;
  const result: ImportResult & { chart?: ProposedChart } = await run(
    books,
    path,
    optionsOf(values, progress),
  ).finally(() => progress.clear());
  if (values.json) terminal.out(`${jsonLine(result)}\n`);
  else if (result.newAccounts !== undefined) terminal.out(overview(result));
  for (const remark of remarks(path, result)) terminal.error(`pacioli: ${oneLine(remark)}\n`);
  if (result.problems.length > 0) throw refusal(result);
  const last = result.chart
    ? await writeChart(chartPath!, result.chart)
    : outcome(result, values["dry-run"]);
  if (!values.json) terminal.out(`${oneLine(last)}\n`);
}
