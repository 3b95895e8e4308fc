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

const ofNewEntry = {
  currency: "The currency of amounts that name none, if the book has several",
  tag: "A tag of the new entry; may be repeated",
};

const details: Partial<Record<Action, Details>> = {
  define: {
    text: 'CHART is one object with "zone", "currencies" and "accounts". What it omits keeps its value. To change or remove a limit, raise its "revision". A new pattern in "shared" counts the existing accounts first; if that is interrupted, repeat the command.',
    examples: ["--file=shop.pacioli chart.json", "--dry-run chart.json"],
  },
  post: {
    text:
      "KEY names the entry for ever, so repeating the command books nothing more. Each --amount " +
      "is a line. An account that all lines share may be given once. For holds, guards and " +
      "force, give a JSON file with the entry as the library takes it.",
    examples: [
      "fee-2026-03 --debit=expenses:fees --credit=bank --amount=12.50 --date=2026-03-31",
      "sale-7 --debit=bank --credit=sales --amount=100 --credit=vat --amount=19",
      "chargeback-7 entry.json --dry-run",
    ],
    options: { ...ofNewEntry, encoding: "Of the JSON file, such as windows-1252" },
  },
  reverse: {
    text:
      "Books the opposite of all that is left of the entry KEY, under the key reversal:KEY. An " +
      "entry of an earlier, open month needs --date. For a part, give --key and its lines, with " +
      "debit and credit exchanged. Repeating the command books nothing more.",
    examples: [
      "sale-7 --date=2026-03-31 --memo='Booked twice'",
      "sale-7 --key=refund-7 --debit=sales --credit=bank --amount=20",
    ],
    options: ofNewEntry,
  },
  settle: {
    text:
      "--action is required. capture posts all that the hold KEY has left, or the lines that you " +
      "give, and release frees it. Both end the hold, under the key settlement:KEY. The other " +
      "actions keep it open, and need --key and lines. Repeating the command books nothing more.",
    examples: [
      "cart-7 --action=release",
      "cart-7 --action=capture-part --key=parcel-1 --debit=wallets:ada --credit=sales --amount=20",
    ],
    options: ofNewEntry,
  },
  lock: {
    text: "--through is required. An earlier day than before changes nothing, unless you give --reopen.",
    examples: ["--through=2026-03-31", "--through=2026-02-28 --reopen"],
    options: { through: "The last locked day" },
  },
  update: {
    text: "What you do not name keeps its value, also the other tags and the limits in other currencies.",
    examples: [
      "bank --title='Operating account'",
      "wallets:ada --min='-20.00 USD' --frozen=off",
      "credit:acme --shared-max='5000 USD'",
    ],
    options: { tag: "Set this tag; may be repeated" },
  },
  chart: { examples: ["--book=shop"], options: { json: "Print it on one line" } },
  account: { examples: ["wallets:ada", "credit:acme --json"] },
  balances: { examples: ["--depth=1", "wallets --through=2026-03-31 --format=csv"] },
  balance: {
    text: "Give --side for a group with accounts of both sides. The holds of all its accounts then count.",
    examples: ["wallets:ada --currency=USD", "sellers:bob --side=credit"],
  },
  statement: {
    text: "Like the balance, it includes the accounts below NAME.",
    examples: ["bank --from=2026-03-01 --through=2026-03-31", "wallets:ada --exact"],
    options: { zeros: "Show entries that change nothing in a table too" },
  },
  entries: { examples: ["bank --from=2026-03-01", "--tag=order=1042", "--held"] },
  find: {
    text: "Each word must occur in a memo, the key or a tag's value. Case and accents do not count. It reads all entries of the period and the account, so give those in large books.",
    examples: ['"office rent" --from=2026-01-01', "--amount=1250.50 --account=bank"],
    options: {
      amount: "Of a line, the entry or one account in it: 12.50, '12.50 USD' or 10..15",
    },
  },
  accounts: {
    text: "Without WORDS, it lists all accounts that were used or updated.",
    examples: ["receivable"],
  },
  "trial-balance": {
    examples: [
      "--from=2026-03-01 --through=2026-03-31",
      "--from=2026-03-01 --match='loans:*:principal' --account-tag=product=car",
    ],
  },
  "balance-sheet": { examples: ["--through=2026-03-31 --depth=2"] },
  income: {
    examples: [
      "--from=2026-01-01 --through=2026-03-31 --format=csv",
      "--per=month --previous-year",
      "--from=2026-03-01 --depth=1 --by-tag=project",
      "--from=2024-01-01 --per=year --exclude-tag=kind=closing",
    ],
  },
  "general-ledger": {
    examples: ["--from=2026-01-01 --through=2026-12-31 --format=csv"],
    options: { format: "How to print. It is too wide for a table, so that is CSV too" },
  },
  reconcile: {
    text:
      "Matches rows and entries by reference, then by amount and a nearby date. It lists the rest, " +
      "which you can pair by hand, and explains the difference of the balances. It stores nothing, and exits with 0 only if " +
      "everything agrees. A positive amount raises the account. Debit and credit columns are read " +
      "as a bank writes them; for those of your old ledger, give --invert.",
    examples: [
      "bank march.csv --from=2026-03-01 --through=2026-03-31",
      "bank march.csv --write-matches=matches.csv",
      "bank march.csv --matches=matches.csv",
      "bank march.csv --columns=date=Booked,amount=Sum --closing-balance=1250.00",
    ],
    options: {
      from: "The first day, if not that of the file's first payment",
      through: "The last day, if not that of the file's last payment or dated balance",
      currency: "Of amounts that name none. Rows in other currencies are left out",
      columns:
        "Roles: date, amount, debit, credit, side, status, fee, balance, currency, reference, id, memo, skip",
      encoding: "Of the statement, such as windows-1252",
    },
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
