/** `pacioli books reconcile`: prints the findings and the way from one balance to the other. It fails unless all agrees. */
import { currencyOf, figureOf, type Sheet, unitsOf } from "../../formats/sheets/sheets.ts";
import { csvText, inChunks, jsonLine, jsonText, oneLine } from "../../formats/sheets/text-forms.ts";
import { formatCount, formatTable } from "../../formats/terminal/output.ts";
import { type Finding, type Reconciliation, reconcile } from "../../tools/reconcile/reconcile.ts";
import { CommandError } from "../command-error.ts";
import { quoted, userPath } from "../paths.ts";
import { type BookRun, periodOf } from "./option-values.ts";
import { readingRules, setApartNote, setApartText } from "./statement-reading.ts";

const titles: Record<keyof Reconciliation["explanation"], string> = {
  earlier: "Difference from before the period",
  only_in_statement: "Only in the statement",
  only_in_books: "Only in the books",
  amount_differs: "Same reference, other amount",
  reference_differs: "Same amount, other reference",
  ambiguous: "Ambiguous",
  other_period: "Matched outside the period",
};

/** Of each kind, on the screen. */
const rowsShownMax = 200;

/** The rows of one finding share its number. */
const findingSheet: Sheet<[number, Finding]> = {
  columns: [
    "finding",
    "kind",
    "date",
    "statement",
    "books",
    "currency",
    "line",
    "reference",
    "key",
    "memo",
  ],
  figures: ["statement", "books"],
  *rowsOf([index, { kind, rows, entries }]) {
    const first = [String(index + 1), kind];
    for (const { date, amount, line, reference, memo } of rows)
      yield [
        ...first,
        date,
        figureOf(amount),
        "",
        currencyOf(amount),
        String(line),
        reference,
        "",
        memo,
      ];
    for (const { date, amount, key, memo } of entries)
      yield [...first, date, "", figureOf(amount), currencyOf(amount), "", "", key, memo];
  },
};

export async function reconcileAccount(run: BookRun, account: string, file: string): Promise<void> {
  const { books, chart, values, terminal } = run;
  const { currency, encoding, days, invert } = values;
  const written = values["write-matches"];
  const result = await reconcile(books, chart, account, userPath(file), {
    ...periodOf(run),
    currency,
    encoding,
    days,
    invert,
    ...readingRules(values),
    closingBalance: values["closing-balance"],
    matches: values.matches === undefined ? undefined : userPath(values.matches),
    writeMatches: written === undefined ? undefined : userPath(written),
  });
  const format = values.json ? "json" : values.format;
  const pieces =
    format === "csv"
      ? csvText(findingSheet, result.findings.entries())
      : format === "json"
        ? asJson(result)
        : asText(result, nextStep(result, written, values.matches));
  for await (const chunk of inChunks(pieces)) terminal.out(chunk);
  if (format === "csv" && result.setApart.length > 0) terminal.error(setApartNote(result.setApart));
  if (!result.agrees)
    throw new CommandError(
      `the statement and the books do not agree; ${adviceOf(result, invert)}.`,
    );
}

/** How to go on with a file of matches. */
function nextStep({ findings }: Reconciliation, written?: string, given?: string): string {
  const isOpen = findings.some(({ kind }) => kind !== "other_period");
  if (written === undefined) {
    const name = given === undefined ? "matches.csv" : "NEW_FILE";
    return isOpen ? `To pair rows and entries by hand, add --write-matches=${name}.\n` : "";
  }
  const name = oneLine(quoted(written));
  return isOpen
    ? `Wrote ${name}. Give lines that belong together one number in its column 'match', then use --matches=${name}.\n`
    : `Wrote ${name}.\n`;
}

function adviceOf({ sideAdvice, ...result }: Reconciliation, invert: boolean): string {
  if (sideAdvice) return `${oneLine(sideAdvice)}; otherwise ${adviceOf(result, invert)}`;
  const { looksInverted, findings, explanation, compared } = result;
  if (looksInverted)
    return `its signs seem to be the other way round, so try ${invert ? "without " : ""}--invert`;
  const inTransit = "a payment that was only in transit needs no correction";
  const unmatched = findings.filter(({ kind }) => kind !== "other_period");
  if (unmatched.some(({ kind }) => kind !== "only_in_books")) return "check what is listed";
  if (unitsOf(explanation.earlier) !== 0n)
    return `they differed by ${explanation.earlier} before this period, so reconcile the one before`;
  if (unmatched.length > 0) return `check what is listed (${inTransit})`;
  return `check the dates of what was matched outside the period (${inTransit})${compared === "changes" ? ", or give --closing-balance" : ", and that --through is the statement's last day"}`;
}

/** Even one finding may be too large for a string, since all payments can be ambiguous together. */
async function* asJson({ findings, ...summary }: Reconciliation): AsyncGenerator<string> {
  yield `${jsonLine(summary).slice(0, -1)},"findings":[`;
  for (const [at, { kind, rows, entries }] of findings.entries()) {
    yield `${at === 0 ? "" : ","}{"kind":"${kind}","rows":`;
    yield* jsonText(rows);
    yield ',"entries":';
    yield* jsonText(entries);
    yield "}";
  }
  yield "]}\n";
}

async function* asText(result: Reconciliation, next: string): AsyncGenerator<string> {
  const { account, from, through, rows, reversals, columns, findings, compared } = result;
  yield `Reconciliation of ${oneLine(account)}, ${from} through ${through}\n`;
  const used = columns
    .filter(({ role }) => role !== null)
    .map(({ name, role }) => `${role}=${name}`);
  const unused = columns
    .filter(({ name, role }) => role === null && name !== "")
    .map(({ name }) => name);
  yield `Columns: ${oneLine(used.join(", "))}\n`;
  if (unused.length > 0) yield `Columns not used: ${oneLine(unused.join(", "))}\n`;
  yield `Rows: ${formatCount(rows.compared)}, of which ${formatCount(rows.byReference)} matched by reference and ${formatCount(rows.byAmount)} by amount and date\n`;
  if (rows.leftOut > 0)
    yield `Rows that are pending, failed or of other periods or currencies, left out: ${formatCount(rows.leftOut)}\n`;
  const { matches, entries, conflicting } = result.byHand;
  if (matches > 0)
    yield `Matches by hand: ${formatCount(matches)} (rows: ${formatCount(rows.byHand)}, entries: ${formatCount(entries)})${conflicting > 0 ? `, of which ${formatCount(conflicting)} with conflicting references` : ""}\n`;
  if (reversals > 0) yield `Reversals netted with their originals: ${formatCount(reversals)}\n`;
  yield setApartText(result.setApart);
  const steps: string[][] = [];
  for (const kind of Object.keys(titles) as (keyof typeof titles)[]) {
    const own = findings.filter((finding) => finding.kind === kind);
    const amount = result.explanation[kind];
    if (own.length > 0) yield `\n${titles[kind]}\n${findingsText(own)}`;
    if (own.length > 0 || unitsOf(amount) !== 0n) steps.push([`  ${titles[kind]}`, amount]);
  }
  const figure = compared === "balances" ? "Balance" : "Change";
  steps.push([`${figure} in the statement`, result.statement]);
  yield `\n${formatTable([`${figure} in the books`, result.books], steps, [false, true])}\n`;
  if (compared === "changes")
    yield "The file gave no balance to compare. To compare one, give --closing-balance.\n";
  if (result.agrees)
    yield compared === "balances" ? "Everything agrees.\n" : "All payments agree.\n";
  yield `${next}known at ${result.knownAt}\n`;
}

function findingsText(findings: readonly Finding[]): string {
  const count = findings.reduce((sum, { rows, entries }) => sum + rows.length + entries.length, 0);
  const shown = findings
    .slice(0, rowsShownMax)
    .flatMap(({ rows, entries }) => [
      ...rows
        .slice(0, rowsShownMax)
        .map(({ date, amount, line, reference, memo }) => [
          date,
          figureOf(amount),
          "",
          `line ${line}`,
          `${reference} ${memo}`.trim(),
        ]),
      ...entries
        .slice(0, rowsShownMax)
        .map(({ date, amount, key, memo }) => [date, "", figureOf(amount), key, memo]),
    ])
    .slice(0, rowsShownMax)
    .map((cells) => cells.map(oneLine));
  const table = formatTable(["date", "statement", "books", "line or key", "memo"], shown, [
    false,
    true,
    true,
  ]);
  return count === shown.length
    ? table
    : `${table}and ${formatCount(count - shown.length)} more; --format=csv lists all\n`;
}
