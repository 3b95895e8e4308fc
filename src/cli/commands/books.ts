/** `pacioli books`: defines, prints, exports and imports one book of a data file or a cluster. */
import { actionPage } from "../books/help.ts";
import { actionOf, actions, booksOptions } from "../books/syntax.ts";
import { defineCommand } from "../command.ts";

export const booksCommand = defineCommand({
  name: "books",
  summary: "Post, import and reconcile entries; print balances and reports",
  description: [
    "Works on one book of a running cluster, or of a data file that no program has open. " +
      "NAME is an account, or the first parts of several. " +
      "'pacioli books ACTION --help' explains an action and its options.",
    ...Object.entries(actions).map(
      ([name, { argument, summary }]) => `  ${`${name} ${argument}`.padEnd(22)}${summary}`,
    ),
  ].join("\n"),
  options: booksOptions,
  positionals: ["ACTION", "[ARGUMENT]..."],
  pageOf: actionPage,
  examples: [
    "pacioli books balances --file=shop.pacioli",
    "pacioli books define --addresses=3001,3002,3003 chart.json",
    "pacioli books import --dry-run journal.csv",
    "pacioli books income --from=2026-01-01 --through=2026-03-31 --depth=2 --format=csv",
  ],
  async run(values, positionals, terminal, { given }) {
    const action = actionOf(positionals, given);
    const { runBooks } = await import("../books/run-books.ts");
    await runBooks(action, positionals.slice(1), values, terminal);
    return 0;
  },
});
