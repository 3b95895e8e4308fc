/** Runs an action of `pacioli books`. Those that only read are in print-books.ts. */

import { jsonLine } from "../../formats/sheets/text-forms.ts";
import type { Terminal } from "../../formats/terminal/terminal.ts";
import { CommandError } from "../command-error.ts";
import { userPath } from "../paths.ts";
import { lockPeriod, updateAccount } from "./change-book.ts";
import { chartText, defineChart, readChart } from "./define-chart.ts";
import { importBooks } from "./import-books.ts";
import { postEntry, reverseEntry, settleHold } from "./post-entry.ts";
import { printAccount } from "./print-account.ts";
import { printBooks } from "./print-books.ts";
import { reconcileAccount } from "./reconcile-account.ts";
import type { Action, BooksValues } from "./syntax.ts";
import { withBooks } from "./with-books.ts";

export async function runBooks(
  action: Action,
  [argument, file]: readonly string[],
  values: BooksValues,
  terminal: Terminal,
): Promise<void> {
  if (action === "define") {
    const chart = await readChart(userPath(argument!), values.encoding);
    return withBooks(action, values, terminal, (books) =>
      defineChart(books, chart, values, terminal),
    );
  }
  return withBooks(action, values, terminal, async (books) => {
    if (action === "import") return importBooks(books, argument!, values, terminal);
    const chart = await books.chart();
    if (chart === undefined) {
      throw new CommandError(
        `the ledger has no book '${values.book}'; check --book, or create it with 'pacioli books define'.`,
      );
    }
    const run = { books, chart, values, terminal };
    if (action === "post") return postEntry(run, argument!, file);
    if (action === "reverse") return reverseEntry(run, argument!);
    if (action === "settle") return settleHold(run, argument!);
    if (action === "reconcile") return reconcileAccount(run, argument!, file!);
    if (action === "lock") return lockPeriod(run);
    if (action === "update") return updateAccount(run, argument!);
    if (action === "account") return printAccount(run, argument!);
    if (action === "chart")
      return terminal.out(`${values.json ? jsonLine(chart) : chartText(chart)}\n`);
    return printBooks(run, action, argument);
  });
}
