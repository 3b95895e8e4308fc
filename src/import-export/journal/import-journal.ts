/**
 * Books a bookkeeper's CSV file: one entry for each row, by date and then in the file's order. All rows are checked
 * before the first is booked, and a dry run is that check alone.
 *
 * Invariant: a row's key depends only on its meaning, its source, and how many equal rows precede it. So a file may be
 * sorted, saved differently, extended, or imported again after a failure. Keys must stay the same in every version.
 */
import { createHash } from "node:crypto";
import type { Books, PostRefusal } from "../../books/types.ts";
import { UserError } from "../../core/user-error.ts";
import type { Chart } from "../../protocol/books/chart.ts";
import { moneyText } from "../../protocol/books/texts.ts";
import type { Day, NewEntry } from "../../protocol/books/values.ts";
import { CellError, shown } from "../import/table.ts";
import { type FileRules, readJournalFile, type WrittenRow } from "./journal-file.ts";
import { AmountReader, dateReader, type ValueRules } from "./journal-values.ts";
import { type Planned, Rehearsal } from "./rehearsal.ts";

export interface ImportOptions extends FileRules, ValueRules {
  /** Equal rows of different sources are different entries. It is the value of their tag `import`. Default "csv". */
  readonly source?: string | undefined;
  readonly dryRun?: boolean | undefined;
}

export interface Problem {
  readonly line: number;
  readonly code: PostRefusal["code"] | "memo_changed";
  /** A sentence. */
  readonly message: string;
}

export interface ImportResult {
  readonly rows: number;
  /** Rows that an earlier import has booked. */
  existing: number;
  /** Rows that this run has booked. With problems it is 0, unless the book changed after the check. */
  booked: number;
  readonly problems: Problem[];
  /** The keys of unreversed entries of this source, within the file's dates, that the file lacks. */
  readonly absent: string[];
}

interface Row extends Planned {
  readonly line: number;
  readonly entry: Planned["entry"] & { date: Day };
}

const batchRows = 2000;

function* batchesOf(rows: readonly Row[]): Generator<Row[]> {
  for (let at = 0; at < rows.length; at += batchRows) yield rows.slice(at, at + batchRows);
}

/** All that a row says, except its memo. */
function movementOf({ date, lines = [] }: NewEntry): string {
  return [date, ...lines.flatMap(({ debit, credit, amount }) => [debit, credit, amount])].join(
    "\n",
  );
}

function problemOf({ line }: Row, { code, message }: Pick<Problem, "code" | "message">): Problem {
  return { line, code, message: `${message.replace(/ \(lines\[0\]\)$/, "")}.` };
}

function plan(
  written: readonly WrittenRow[],
  chart: Chart,
  options: ImportOptions,
  problems: Problem[],
): Row[] {
  const dateOf = dateReader(
    written.map(({ date }) => date),
    chart,
    options,
  );
  const amounts = new AmountReader(chart, options);
  for (const { amount, currency } of written) amounts.observe(amount, currency);
  const amountOf = ({ amount, currency }: WrittenRow): string => {
    const { units, code } = amounts.read(amount, currency);
    if (units >= 0n) return moneyText(units, { code, decimals: chart.currencies[code]! });
    throw new CellError(
      "amount",
      `${shown(amount)} is negative; remove the sign, and exchange debit and credit if the money went the other way.`,
    );
  };
  const tags = { import: (options.source ?? "csv").normalize() };
  const counts = new Map<string, number>();
  const rows: Row[] = [];
  for (const row of written) {
    const { line, debit, credit, memo } = row;
    try {
      const entry: Row["entry"] = {
        date: dateOf(row.date),
        memo,
        tags,
        lines: [{ debit, credit, amount: amountOf(row) }],
      };
      const meaning = `${movementOf(entry)}\n${memo}\n${tags.import}`;
      const hash = createHash("sha256").update(meaning).digest().toString("base64url", 0, 15);
      const count = (counts.get(hash) ?? 0) + 1;
      counts.set(hash, count);
      rows.push({ line, key: `csv-${hash}-${count}`, entry });
    } catch (error) {
      if (!(error instanceof CellError)) throw error;
      problems.push({ line, code: "malformed", message: error.message });
    }
  }
  return rows.sort(({ entry: a }, { entry: b }) =>
    a.date < b.date ? -1 : a.date > b.date ? 1 : 0,
  );
}

/** The rows not booked yet. A spreadsheet may turn the memo `007` into `7`, which must not book a row again. */
async function newRows(books: Books, rows: readonly Row[], result: ImportResult): Promise<Row[]> {
  const unbooked = new Map(rows.map((row) => [row.key, row]));
  const absent = new Map<string, string>();
  const { date: from, tags } = rows[0]!.entry;
  for await (const entry of books.entries({ from, through: rows.at(-1)!.entry.date, tags })) {
    if (unbooked.delete(entry.key) || entry.state === "reversed" || !entry.key.startsWith("csv-"))
      continue;
    result.absent.push(entry.key);
    absent.set(movementOf(entry), `${entry.key} with the memo ${shown(entry.memo ?? "")}`);
  }
  result.existing = rows.length - unbooked.size;
  return [...unbooked.values()].filter(({ line, entry }) => {
    const twin = absent.get(movementOf(entry));
    if (twin === undefined) return true;
    const message = `such a row was imported as ${twin}; restore that memo, or add --source=NAME if all rows of this file are new.`;
    result.problems.push({ line, code: "memo_changed", message });
    return false;
  });
}

/** @throws {UserError} if the file is no table of such rows. */
export async function importJournal(
  books: Books,
  path: string,
  options: ImportOptions = {},
): Promise<ImportResult> {
  const written = await readJournalFile(path, options);
  const chart = await books.chart();
  if (chart === undefined) throw new UserError("the book does not exist; define its chart first.");
  if (options.currency !== undefined && !Object.hasOwn(chart.currencies, options.currency)) {
    throw new UserError(
      `the chart has no currency ${shown(options.currency)}; correct --currency.`,
    );
  }
  const problems: Problem[] = [];
  const result: ImportResult = {
    rows: written.length,
    existing: 0,
    booked: 0,
    problems,
    absent: [],
  };
  const planned = plan(written, chart, options, problems);
  // Without the unreadable rows, the balances of the others would be wrong.
  if (problems.length > 0 || planned.length === 0) return result;
  const rows = await newRows(books, planned, result);
  const rehearsal = new Rehearsal(books, chart);
  for (const batch of batchesOf(rows)) {
    for (const [at, refusal] of (await rehearsal.judge(batch)).entries()) {
      if (refusal !== null) problems.push(problemOf(batch[at]!, refusal));
    }
  }
  for (const batch of batchesOf(rows)) {
    if (options.dryRun || problems.length > 0) break;
    const answers = await books.postMany(batch.map(({ key, entry }) => ({ key, entry })));
    for (const [at, answer] of answers.entries()) {
      if (answer.status === "refused") problems.push(problemOf(batch[at]!, answer));
      else result[answer.status === "replayed" ? "existing" : "booked"] += 1;
    }
  }
  problems.sort((a, b) => a.line - b.line);
  return result;
}
