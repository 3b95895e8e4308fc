/** `pacioli import`: reads the files of an export into an empty cluster. */
import { clientTlsOptions } from "../client-tls-options.ts";
import { defineCommand } from "../command.ts";
import { addresses, flag, u128 } from "../options.ts";
import { userPath } from "../paths.ts";

export const importCommand = defineCommand({
  name: "import",
  summary: "Read exported accounts and transfers into an empty cluster",
  description:
    "Reads two files of 'pacioli export', in any of its formats, and keeps all ids and " +
    "timestamps. It checks both files before it writes, and all balances afterwards. Nothing " +
    "else may write to the cluster until it has finished. Imported holds do not expire.",
  options: {
    addresses: addresses({
      help: "Addresses of all replicas",
      initial: [{ host: "127.0.0.1", port: 3001 }],
      defaultText: "3001",
    }),
    cluster: u128({ help: "Id of the cluster", initial: 0n }),
    "dry-run": flag("Only check the files; needs no cluster"),
    resume: flag("Continue an interrupted import of the same files"),
    edited: flag(
      "Accept files that were changed or come from elsewhere. Missing rows may then go unnoticed",
    ),
    ...clientTlsOptions,
  },
  positionals: ["ACCOUNTS", "TRANSFERS"],
  examples: ["pacioli import --addresses=3001,3002,3003 accounts.csv transfers.csv"],
  async run(values, [accounts, transfers], terminal) {
    const { runImport } = await import("../import/run-import.ts");
    const files = { accounts: userPath(accounts!), transfers: userPath(transfers!) };
    return runImport({ ...values, ...files }, terminal);
  },
});
