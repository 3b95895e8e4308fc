/** The options that only `pacioli books import` has, and its help. */
import { flag, text } from "../options.ts";

export const importOptions = {
  source: text({
    help: "Where the imported file comes from. Equal rows of different sources are different entries",
    valueName: "NAME",
    defaultText: "csv",
  }),
  "skip-unknown-columns": flag("Import a file that has further columns, without them"),
  "write-chart": text({
    help: "Import nothing, and write the currencies and accounts that the chart lacks to this new file",
    valueName: "FILE",
  }),
  "book-similar": flag(
    "Also import vouchers that may be copies, or corrections of imported entries",
  ),
  "refuse-similar": flag(
    "Stop for all such vouchers, even if they may be payments that recur; --book-similar overrides it",
  ),
} as const;

export const importHelp = {
  text:
    "A row has one account with a signed amount or with debit and credit, or else a debit account, a credit account and an amount. " +
    "Each voucher becomes one entry. All are checked before the first is booked, and importing a file again books only what is new.",
  examples: [
    "--currency=USD --write-chart=chart.json journal.csv",
    "--dry-run journal.csv",
    "--columns=date=Day,account=Ledger,amount=Sum,tag=Project journal.csv",
  ],
  options: {
    currency: "Of amounts that name none, or only a symbol such as $",
    "dry-run": "Only show the columns, totals and new accounts, and what would be refused",
  },
};
