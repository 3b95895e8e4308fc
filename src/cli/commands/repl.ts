/** `pacioli repl`: the shell, for people at a terminal, for pipes and for scripts. */

import { replicasMax } from "../../core/limits.ts";
import { ClientCredentials } from "../client-credentials.ts";
import { clientTlsOptions } from "../client-tls-options.ts";
import { clusterOptions } from "../cluster-options.ts";
import { defineCommand } from "../command.ts";
import { CommandError } from "../command-error.ts";
import { encodingOption } from "../encoding-option.ts";
import { flag, text } from "../options.ts";
import { zoneOption } from "../time-options.ts";

export const replCommand = defineCommand({
  name: "repl",
  summary: "Create and query accounts and transfers interactively",
  description:
    "Connects to a running server or cluster and executes statements such as\n" +
    "  create_accounts id=1 ledger=700 code=10, id=2 ledger=700 code=10;\n" +
    "  lookup_accounts id=1;\n" +
    "'help' lists them all. With --command, or when the input is not a terminal, it exits " +
    "after the last statement. If a statement then fails or is partly refused, it skips the " +
    "rest and exits with code 1.",
  options: {
    ...clusterOptions(),
    command: text({ help: "Execute these statements and exit", valueName: "STATEMENTS" }),
    encoding: { ...encodingOption, help: "Of a file or pipe without a byte order mark" },
    zone: zoneOption,
    json: flag("One JSON object for every row instead of tables"),
    "keep-going": flag("Continue after a statement fails"),
    ...clientTlsOptions,
  },
  positionals: [],
  examples: [
    "pacioli repl --addresses=3001",
    'pacioli repl --command="lookup_accounts id=1, id=2;" --json',
    "pacioli repl --addresses=3001,3002,3003 < statements.txt",
  ],
  async run(values, _positionals, terminal) {
    if (values.addresses.length > replicasMax) {
      throw new CommandError(
        `--addresses: a cluster has ${replicasMax} replicas at most; omit the standbys.`,
      );
    }
    const credentials = ClientCredentials.read(values);
    const { runShell } = await import("../run-shell.ts");
    return runShell({ ...values, keepGoing: values["keep-going"], credentials }, terminal);
  },
});
