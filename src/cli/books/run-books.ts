/** Runs an action of `pacioli books`. Those that only read are in print-books.ts. */

import { listOwnBooks } from "../../books/reads/list-books.ts";
import { senderOf } from "../../client/raw-requests.ts";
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

/** A ledger may have a book for each of thousands of tenants. */
const booksNamedMax = 5;

/** Names only books that the caller may read. */
async function bookAdvice(ledger: object): Promise<string> {
  // The list is only a hint, so its failure must not hide that the book is missing.
  const names = await listOwnBooks(senderOf(ledger)!).catch(() => []);
  if (names.length === 0) return "check --book";
  const named = names.slice(0, booksNamedMax).map((name) => `'${name}'`);
  const more = names.length > named.length ? ` and ${names.length - named.length} more` : "";
  return `give --book one of its books (${named.join(", ")}${more})`;
}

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
  return withBooks(action, values, terminal, async (books, ledger) => {
    if (action === "import") return importBooks(books, argument!, values, terminal);
    const chart = await books.chart();
    if (chart === undefined) {
      throw new CommandError(
        `the ledger has no book '${values.book}'; ${await bookAdvice(ledger)}, or create it with 'pacioli books define'.`,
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
