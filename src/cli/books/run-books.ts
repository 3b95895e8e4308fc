/** Runs an action of `pacioli books`. Those that only read are in print-books.ts. */

import type { Books } from "../../books/index.ts";
import { jsonLine, oneLine } from "../../import-export/export/text-forms.ts";
import { importJournal } from "../../import-export/journal/import-journal.ts";
import type { Terminal } from "../command.ts";
import { CommandError } from "../command-error.ts";
import { formatCount } from "../output.ts";
import { userPath } from "../paths.ts";
import { defineChart, readChart } from "./define-chart.ts";
import { printBooks } from "./print-books.ts";
import type { Action, BooksValues } from "./syntax.ts";
import { forCommand, withBooks } from "./with-books.ts";

const problemsListedMax = 20;

export async function runBooks(
  action: Action,
  [argument]: readonly string[],
  values: BooksValues,
  terminal: Terminal,
): Promise<void> {
  if (action === "define") {
    const chart = await readChart(userPath(argument!), values.encoding);
    return withBooks(action, values, (books) => defineChart(books, chart, values, terminal));
  }
  return withBooks(action, values, async (books) => {
    const chart = await books.chart();
    if (chart === undefined) {
      throw new CommandError(
        `the ledger has no book '${values.book}'; check --book, or create it with 'pacioli books define'.`,
      );
    }
    if (action === "import") return runImport(books, userPath(argument!), values, terminal);
    return printBooks({ books, chart, values, terminal }, action, argument);
  });
}

async function runImport(
  books: Books,
  path: string,
  values: BooksValues,
  terminal: Terminal,
): Promise<void> {
  const { source, currency, encoding, "dry-run": dryRun } = values;
  const result = await importJournal(books, path, {
    source,
    currency,
    encoding,
    dryRun,
    dateOrder: values["date-order"],
    decimalMark: values["decimal-mark"],
    skipUnknownColumns: values["skip-unknown-columns"],
  });
  const { rows, existing, booked, problems, absent } = result;
  const note = (text: string): void => terminal.error(`pacioli: ${oneLine(text)}\n`);
  const ofRows = (count: number): string => `${formatCount(count)} of ${formatCount(rows)} rows`;
  if (values.json) terminal.out(`${jsonLine(result)}\n`);
  for (const { line, message } of problems.slice(0, problemsListedMax))
    note(`'${path}', line ${line}: ${forCommand(message)}`);
  if (problems.length > 0) {
    const all = problems.length > problemsListedMax ? " (--json lists all)" : "";
    const outcome = booked === 0 ? "nothing" : ofRows(booked);
    throw new CommandError(
      `refused ${ofRows(problems.length)}${all} and booked ${outcome}; correct that and import the file again.`,
    );
  }
  if (absent.length > 0) {
    note(
      `the file lacks ${formatCount(absent.length)} of the entries imported earlier for its dates, such as ${absent[0]}; if you changed or deleted their rows, reverse them.`,
    );
  }
  if (values.json) return;
  const earlier = existing === 0 ? "" : `; ${formatCount(existing)} booked earlier`;
  terminal.out(`${dryRun ? "would book" : "booked"} ${ofRows(rows - existing)}${earlier}\n`);
}
