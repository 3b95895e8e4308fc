/** The help page of each action of `pacioli books`. Its options come from the action table, so they cannot go stale. */
import type { HelpPage } from "../command.ts";
import { importHelp } from "./import-options.ts";
import { type Action, actions, type BooksValues, booksOptions } from "./syntax.ts";

interface Details {
  /** What the action's summary leaves out. */
  readonly text?: string;
  /** The words after `pacioli books ACTION`. */
  readonly examples: readonly string[];
  /** What a shared option means here. */
  readonly options?: Partial<Record<keyof BooksValues, string>>;
}

const details: Partial<Record<Action, Details>> = {
  define: {
    text: 'CHART is one object with "zone", "currencies" and "accounts". What it omits keeps its value.',
    examples: ["--file=shop.pacioli chart.json", "--dry-run chart.json"],
  },
  balances: { examples: ["--depth=1", "wallets --through=2026-03-31 --format=csv"] },
  balance: { examples: ["wallets:ada --currency=USD"] },
  statement: { examples: ["bank --from=2026-03-01 --through=2026-03-31", "expenses --group"] },
  entries: { examples: ["bank --from=2026-03-01", "--tag=order=1042", "--held"] },
  find: {
    text: "Each word must occur in a memo, the key or a tag's value. Case and accents do not count. It reads all entries of the period and the account, so give those in large books.",
    examples: ['"office rent" --from=2026-01-01', "--amount=1250.50 --account=bank"],
    options: {
      amount: "Of a line, of the whole entry, or of one account in it; a currency may follow",
    },
  },
  accounts: {
    text: "Without WORDS, it lists all accounts that were used or updated.",
    examples: ["receivable"],
  },
  "trial-balance": { examples: ["--from=2026-03-01 --through=2026-03-31"] },
  "balance-sheet": { examples: ["--through=2026-03-31 --depth=2"] },
  income: {
    examples: [
      "--from=2026-01-01 --through=2026-03-31 --format=csv",
      "--per=month --previous-year",
      "--from=2024-01-01 --per=year --exclude-tag=kind=closing",
    ],
  },
  "general-ledger": {
    examples: ["--from=2026-01-01 --through=2026-12-31 --format=csv"],
    options: { format: "How to print. It is too wide for a table, so that is CSV too" },
  },
  export: { examples: ["books.journal"] },
  import: importHelp,
};

export function actionPage(word: string): HelpPage | undefined {
  if (!Object.hasOwn(actions, word)) return undefined;
  const { argument, summary, options } = actions[word as Action];
  const own = details[word as Action];
  const names = [...options, "book", "file", "addresses"] as const;
  return {
    name: `books ${word}`,
    description: [
      `${summary[0]!.toUpperCase()}${summary.slice(1)}.`,
      ...(own?.text === undefined ? [] : [own.text]),
      "'pacioli books --help' has the other options for connecting to a cluster.",
    ].join("\n\n"),
    options: Object.fromEntries(
      names.map((name) => [
        name,
        { ...booksOptions[name], help: own?.options?.[name] ?? booksOptions[name].help },
      ]),
    ),
    positionals: argument === "" ? [] : [argument],
    examples: (own?.examples ?? []).map((words) => `pacioli books ${word} ${words}`),
  };
}
