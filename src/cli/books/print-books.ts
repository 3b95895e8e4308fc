/** The actions of `pacioli books` that only read. Dates and times without a zone are in the book's. */

import type { Books } from "../../books/index.ts";
import { requireValues } from "../../books/missing.ts";
import { writeOutput } from "../../formats/output-file.ts";
import { hledgerText } from "../../formats/sheets/hledger.ts";
import { byOf, generalLedgerSheet, tagListsOf } from "../../formats/sheets/report-sheets.ts";
import * as sheets from "../../formats/sheets/sheets.ts";
import {
  csvText,
  inChunks,
  incomplete,
  jsonText,
  oneLine,
} from "../../formats/sheets/text-forms.ts";
import type { Terminal } from "../../formats/terminal/terminal.ts";
import { CommandError } from "../command-error.ts";
import { userPath } from "../paths.ts";
import { accountSheet, plainAmount, printScan } from "./find.ts";
import { type BookRun, periodOf, tagsOf } from "./option-values.ts";
import {
  missingTagText,
  postedIn,
  reportsIn,
  reportsText,
  statementText,
  withProgress,
} from "./print-reports.ts";
import type { Action } from "./syntax.ts";
import { tableText } from "./table-text.ts";

export async function printBooks(
  run: BookRun,
  action: Exclude<
    Action,
    | "define"
    | "import"
    | "post"
    | "reverse"
    | "settle"
    | "lock"
    | "update"
    | "reconcile"
    | "account"
    | "chart"
  >,
  name: string | undefined,
): Promise<void> {
  const { books, chart, values, terminal } = run;
  const format = values.json ? "json" : values.format;
  const textOf = <Item>(sheet: sheets.Sheet<Item>, items: sheets.Items<Item>) =>
    format === "json" ? jsonText(items) : (format === "csv" ? csvText : tableText)(sheet, items);
  const print = <Item>(sheet: sheets.Sheet<Item>, items: sheets.Items<Item>): Promise<void> =>
    write(terminal, textOf(sheet, items));
  const note = (text: string): void => terminal.error(`pacioli: ${text}\n`);
  const { side } = values;
  const period = periodOf(run);
  const at = { through: period.through, knownAt: period.knownAt };
  const scope = {
    ...period,
    ...(name !== undefined && { under: name }),
    ...(values.match !== undefined && { match: values.match }),
    accountTags: tagsOf(values["account-tag"], "account-tag"),
    depth: values.depth,
  };
  const onAccount = (account?: string) => (account === undefined ? period : { ...period, account });
  const currencies =
    values.currency === undefined ? Object.keys(chart.currencies) : [values.currency];
  switch (action) {
    case "export":
      return write(terminal, hledgerText(books, at), name);
    case "balances":
      return withProgress(terminal, (watched, quiet) =>
        write(
          quiet,
          textOf(sheets.postedSheet, postedIn(books, currencies, { ...scope, ...watched })),
        ),
      );
    case "balance":
      return print(
        sheets.availableSheet,
        await sheets.balancesIn(books, name!, currencies, { ...at, exact: values.exact, side }),
      );
    case "statement": {
      if (values.exact && values.group)
        throw new CommandError("give --exact or --group, not both.");
      const exact = values.exact || (values.group ? false : undefined);
      const code = await onlyCurrency(books, name!, currencies, exact);
      return write(
        terminal,
        statementText(
          books,
          [name!, code, { ...period, exact, side }],
          { ...values, format },
          note,
        ),
      );
    }
    case "general-ledger": {
      const list = books.generalLedger({ ...onAccount(name), currency: values.currency });
      return write(
        terminal,
        format === "json" ? jsonText(list) : csvText(generalLedgerSheet, list),
      );
    }
    case "find": {
      requireValues("strict", "a query", { text: name });
      const [amount, second] = values.amount.map(plainAmount);
      if (second !== undefined) throw new CommandError("--amount is given twice; give it once.");
      const search = { ...onAccount(values.account), text: name, amount, tags: tagsOf(values.tag) };
      return printScan(books.findEntries(search), "entries", terminal, (found) =>
        print(sheets.entrySheet, found),
      );
    }
    case "accounts":
      requireValues("strict", "a query", { text: name });
      return printScan(books.findAccounts({ text: name }), "accounts", terminal, (found) =>
        print(accountSheet, found),
      );
    case "entries": {
      const state = values.held ? "held" : undefined;
      return print(
        sheets.entrySheet,
        books.entries({ ...onAccount(name), tags: tagsOf(values.tag), state }),
      );
    }
    default: {
      const options = {
        ...scope,
        tags: tagsOf(values.tag),
        by: byOf("--by-tag or --by-account-tag", values["by-tag"], values["by-account-tag"]),
        columns: values.per,
        previousYear: values["previous-year"],
        excludeTags: tagListsOf("--exclude-tag", values["exclude-tag"]),
        hideZeros: format === "table" && !values.zeros,
        titles: values.titles || undefined,
      };
      let hint: string | undefined;
      await withProgress(terminal, (watched, quiet) => {
        const reports = reportsIn(books, action, currencies, { ...options, ...watched }, () => {
          hint = missingTagText(options);
        });
        return write(quiet, reportsText(reports, options, format));
      });
      if (hint !== undefined) note(oneLine(hint));
    }
  }
}

/** A pipe or a redirected file does not keep the exit code, so the output itself tells that it broke off. */
async function writeOut(terminal: Terminal, pieces: AsyncIterable<string>): Promise<void> {
  let hasBegun = false;
  try {
    for await (const chunk of inChunks(pieces)) {
      terminal.out(chunk);
      hasBegun = true;
      if ((await terminal.wantsMore?.()) === false) return;
    }
  } catch (error) {
    if (hasBegun) terminal.out(incomplete);
    throw error;
  }
}

async function write(terminal: Terminal, pieces: AsyncIterable<string>, path = "-"): Promise<void> {
  if (path === "-") return writeOut(terminal, pieces);
  await writeOutput(userPath(path), async (file) => {
    for await (const chunk of inChunks(pieces)) await file.append(Buffer.from(chunk));
  });
  terminal.out(`wrote ${oneLine(path)}\n`);
}

async function onlyCurrency(
  books: Books,
  account: string,
  codes: readonly string[],
  exact: boolean | undefined,
): Promise<string> {
  const balances = await Promise.all(
    codes.map((code) => books.balance(account, code, { exact, side: "debit" })),
  );
  // Nothing has ever touched a name whose version is the beginning of time.
  const used = codes.filter((_, at) => Date.parse(balances[at]!.version) > 0);
  if (used.length > 1)
    throw new CommandError(`${account} has ${used.join(", ")}; choose one with --currency.`);
  return used[0] ?? codes[0]!;
}
