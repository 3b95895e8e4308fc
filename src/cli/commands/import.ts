/** `pacioli import`: reads the files of an export into an empty cluster. */

import { clientTlsOptions } from "../client-tls-options.ts";
import { clusterOptions } from "../cluster-options.ts";
import { defineCommand } from "../command.ts";
import { encodingOption } from "../encoding-option.ts";
import { choice, flag, integer, text } from "../options.ts";
import { userPath } from "../paths.ts";
import { timeOf, zoneOption } from "../time-options.ts";

const otherwise = "For a journal with named accounts, use 'pacioli books import FILE'.";

export const importCommand = defineCommand({
  name: "import",
  summary: "Read exported accounts and transfers into an empty cluster",
  description:
    "Reads two files of 'pacioli export', in any of its formats, and keeps all ids and " +
    "timestamps. It checks both files before it writes, and all balances afterwards. Nothing " +
    "else may write to the cluster until it has finished. With --edited, holds do not expire.\n\n" +
    otherwise,
  otherwise,
  options: {
    ...clusterOptions(),
    books: text({
      help: "The file of 'export --what=books', or 'none' to leave books out",
      valueName: "FILE",
    }),
    "dry-run": flag("Only check the files, and with --addresses that the cluster is empty"),
    resume: flag("Continue an interrupted import of the same files"),
    edited: flag(
      "Accept files that were changed or come from elsewhere. Missing rows may then go unnoticed",
    ),
    "drop-timeouts": flag("Accept that open holds never expire after an import that is not exact"),
    "skip-unknown-columns": flag("Leave out columns that are no fields, such as names"),
    encoding: encodingOption,
    zone: zoneOption,
    "date-order": choice(["dmy", "mdy"], { help: "How to read dates such as 01/02/2026" }),
    "default-ledger": integer({ help: "For a file without this column", min: 1, max: 2 ** 32 - 1 }),
    "default-code": integer({ help: "For a file without this column", min: 1, max: 2 ** 16 - 1 }),
    "default-timestamp": text({
      help: "For a file of accounts without this column",
      valueName: "TIME",
    }),
    ...clientTlsOptions,
  },
  positionals: ["ACCOUNTS", "TRANSFERS"],
  examples: [
    "pacioli import --addresses=3001,3002,3003 accounts.csv transfers.csv",
    "pacioli import --edited --zone=Europe/Berlin --dry-run accounts.csv transfers.csv",
  ],
  async run(values, [accounts, transfers], terminal, { given }) {
    const { runImport } = await import("../import/run-import.ts");
    const times = { zone: values.zone, dateOrder: values["date-order"] };
    const opened = values["default-timestamp"];
    const files = {
      ...times,
      accounts: userPath(accounts!),
      transfers: userPath(transfers!),
      books: values.books === "none" ? null : values.books && userPath(values.books),
      skipUnknownColumns: values["skip-unknown-columns"],
      defaults: {
        ledger: values["default-ledger"],
        code: values["default-code"],
        timestamp: opened === undefined ? undefined : timeOf("default-timestamp", opened, times),
      },
    };
    return runImport({ ...values, ...files, namesCluster: given.has("addresses") }, terminal);
  },
});
