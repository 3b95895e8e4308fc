/** The actions and options of `pacioli books`. An option that an action would ignore is refused. */

import { clientTlsOptions } from "../client-tls-options.ts";
import { clusterOptions } from "../cluster-options.ts";
import { CommandError } from "../command-error.ts";
import { encodingOption } from "../encoding-option.ts";
import { choice, flag, integer, type OptionValues, text, texts } from "../options.ts";
import { fileOption, refuseWithFile } from "../with-file.ts";
import { changeOptions } from "./change-options.ts";
import { importOptions } from "./import-options.ts";
import { readingOptions } from "./statement-reading.ts";

const connectionOptions = { ...clusterOptions(), ...clientTlsOptions };

export const booksOptions = {
  file: fileOption,
  book: text({ help: "Name of the book", valueName: "NAME", initial: "main" }),
  format: choice(["table", "csv", "json"], { help: "How to print", initial: "table" }),
  json: flag("Print JSON"),
  currency: text({
    help: "Only this currency. For import: of amounts that name none",
    valueName: "CODE",
  }),
  from: text({ help: "The first effective date", valueName: "DATE" }),
  through: text({ help: "The last effective date", valueName: "DATE" }),
  "known-at": text({ help: "Ignore what was recorded later", valueName: "TIME" }),
  depth: integer({ help: "Sum names by their first N parts", min: 1, max: 10 }),
  tag: texts({ help: "Only entries with this tag; may be repeated", valueName: "NAME=VALUE" }),
  exact: flag("Only this account, without those below it"),
  side: choice(["debit", "credit"], {
    help: "The side that counts as positive",
    defaultText: "that of the name, if it has one",
  }),
  account: text({ help: "Only entries on this name or one below it", valueName: "NAME" }),
  group: flag("The statement of a group, even if the name has no account below it"),
  per: choice(["month", "quarter", "year"], {
    help: "Divide the period into columns. Without --from, it begins with the fiscal year",
  }),
  "previous-year": flag("Put the year before beside each column, or beside the period"),
  "exclude-tag": texts({
    help: "Leave out entries with this tag, such as closing entries; may be repeated",
    valueName: "NAME=VALUE",
  }),
  match: text({
    help: "Only accounts that match, such as 'loans:*:principal'",
    valueName: "PATTERN",
  }),
  "account-tag": texts({
    help: "Only accounts with this tag, their own or from a name above; may be repeated",
    valueName: "NAME=VALUE",
  }),
  "by-tag": text({ help: "Divide each row by this tag of entries", valueName: "NAME" }),
  "by-account-tag": text({ help: "Divide each row by this tag of accounts", valueName: "NAME" }),
  zeros: flag("Show rows of zeros in a table too"),
  titles: flag("Look up titles even for more than 10,000 rows"),
  held: flag("Only open holds"),
  "dry-run": flag("Only show what would be changed or refused"),
  encoding: encodingOption,
  ...readingOptions,
  ...importOptions,
  days: integer({
    help: "How far apart the dates of equal amounts may be",
    min: 0,
    max: 90,
    initial: 5,
  }),
  invert: flag("Read the statement's signs, or its debits and credits, the other way round"),
  "closing-balance": text({
    help: "The statement's balance at the end of the period",
    valueName: "AMOUNT",
  }),
  "write-matches": text({
    help: "Write what stays open to a new CSV file, for pairing by hand",
    valueName: "FILE",
  }),
  matches: text({
    help: "Read the pairs from such a file, and check their sums",
    valueName: "FILE",
  }),
  ...changeOptions,
  ...connectionOptions,
} as const;

export type BooksValues = OptionValues<typeof booksOptions>;

/** @param argument - Separated by spaces. Those in brackets may be left out. */
const action = (argument: string, summary: string, options: readonly (keyof BooksValues)[]) => ({
  argument,
  summary,
  options,
});
const printing = ["format", "json", "through", "known-at"] as const;
const reporting = [
  ...printing,
  "currency",
  "from",
  "depth",
  "per",
  "previous-year",
  "match",
  "account-tag",
  "tag",
  "by-tag",
  "by-account-tag",
  "exclude-tag",
  "zeros",
  "titles",
] as const;
const changing = ["by", "dry-run", "json"] as const;
const posting = [
  "debit",
  "credit",
  "amount",
  "currency",
  "date",
  "memo",
  "tag",
  ...changing,
] as const;

export const actions = {
  define: action("CHART", "create the book from a JSON file, or add to its chart", [
    "json",
    "dry-run",
    "encoding",
  ]),
  post: action("KEY [JSON]", "book one entry", [...posting, "encoding"]),
  reverse: action("KEY", "take back an entry, or a part of it", ["key", ...posting]),
  settle: action("KEY", "capture, release or change a hold", ["action", "key", ...posting]),
  lock: action("", "refuse entries dated up to a day", ["through", "reopen", ...changing]),
  update: action("NAME", "change a name's title, tags, limits or freeze", [
    "title",
    "tag",
    "min",
    "max",
    "shared-min",
    "shared-max",
    "frozen",
    "frozen-below",
    "exact",
    "if-version",
    "unset",
    ...changing,
  ]),
  chart: action("", "the chart as JSON, which define takes back", ["json"]),
  account: action("NAME", "a name's settings, and a shared limit beside its balance", ["json"]),
  balances: action("[NAME]", "the posted balance of each account", [
    ...printing,
    "currency",
    "depth",
    "match",
    "account-tag",
  ]),
  balance: action("NAME", "posted, held, available and incoming, with the names below it", [
    ...printing,
    "currency",
    "exact",
    "side",
  ]),
  statement: action("NAME", "the changes and running balance of an account or a group", [
    ...printing,
    "exact",
    "group",
    "side",
    "zeros",
    "currency",
    "from",
  ]),
  entries: action("[NAME]", "entries and their lines", [...printing, "from", "tag", "held"]),
  find: action("[WORDS]", "search entries by words or by amount", [
    ...printing,
    "from",
    "amount",
    "account",
    "tag",
  ]),
  accounts: action("[WORDS]", "search accounts by parts of names and titles", ["format", "json"]),
  "trial-balance": action("[NAME]", "a report of all accounts", reporting),
  "balance-sheet": action("[NAME]", "a report of assets, liabilities and equity", reporting),
  income: action("[NAME]", "a report of income and expenses", reporting),
  "general-ledger": action("[NAME]", "every posting with its audit trail, as CSV", [
    ...printing,
    "currency",
    "from",
  ]),
  reconcile: action("NAME CSV", "compare an account with a bank's statement", [
    "from",
    ...printing,
    "currency",
    "closing-balance",
    "days",
    "write-matches",
    "matches",
    "invert",
    "columns",
    "statuses",
    "words",
    "date-order",
    "date-language",
    "year",
    "decimal-mark",
    "encoding",
  ]),
  export: action("[JOURNAL]", "write the posted entries for hledger", ["through", "known-at"]),
  import: action("CSV", "book a journal that another program has exported, once", [
    "json",
    "currency",
    "dry-run",
    "source",
    "date-order",
    "date-language",
    "year",
    "decimal-mark",
    "encoding",
    "columns",
    "statuses",
    "words",
    "skip-unknown-columns",
    "write-chart",
    "book-similar",
    "refuse-similar",
  ]),
};

export type Action = keyof typeof actions;

/** Exactly the actions that can write have a dry run. */
export const canWrite = (name: Action): boolean => actions[name].options.includes("dry-run");

/** @throws {CommandError} unless the arguments and options suit the action. */
export function actionOf(
  [word, ...written]: readonly string[],
  given: ReadonlySet<string>,
): Action {
  const names = Object.keys(actions) as Action[];
  const name = names.find((each) => each === word);
  if (name === undefined) {
    throw new CommandError(`books has no action '${word}'; the actions are ${names.join(", ")}.`);
  }
  const wanted = actions[name].argument;
  const places = wanted.split(" ").filter((place) => place !== "");
  const needed = places.filter((place) => !place.startsWith("[")).length;
  if (written.length < needed) {
    throw new CommandError(
      `books ${name} needs ${needed === 1 ? "an argument" : `${needed} arguments`}; write 'pacioli books ${name} ${wanted}'.`,
    );
  }
  if (written.length > places.length) {
    throw new CommandError(
      `books ${name} takes only ${wanted || "options"}, but got the extra argument '${written[places.length]}'.`,
    );
  }
  const argument = written.find((each) => each.endsWith(".pacioli"));
  if (argument !== undefined && !given.has("file") && !given.has("addresses")) {
    throw new CommandError(
      `'${argument}' looks like a data file; write --file=${argument}, or give --addresses.`,
    );
  }
  const allowed: string[] = ["file", "book", ...actions[name].options];
  refuseWithFile(given);
  for (const option of given) {
    if (!(option in connectionOptions) && !allowed.includes(option)) {
      throw new CommandError(`books ${name} does not take --${option}; leave it out.`);
    }
  }
  if (given.has("json") && given.has("format"))
    throw new CommandError("give --json or --format, not both.");
  return name;
}
