/** `pacioli status`: shows which replicas of a running cluster answer, and which was last elected primary. */
import { replicasMax } from "../../core/limits.ts";
import { clientTlsOptions, readClientSecurity } from "../client-tls-options.ts";
import { defineCommand } from "../command.ts";
import { CommandError } from "../command-error.ts";
import { addresses, flag, u128 } from "../options.ts";

export const statusCommand = defineCommand({
  name: "status",
  summary: "Show which replicas answer and which is the primary",
  description:
    "Asks every replica for its view and format level. It changes nothing and uses no client session. The exit code is 0 " +
    "if a quorum answers, including the latest primary. It does not test connections between replicas: " +
    "check their logs, or run a statement in `pacioli repl`.",
  options: {
    addresses: addresses({
      help: "Addresses of all replicas, in index order",
      initial: [{ host: "127.0.0.1", port: 3001 }],
      defaultText: "3001",
    }),
    cluster: u128({ help: "Id of the cluster", initial: 0n }),
    json: flag("As JSON"),
    ...clientTlsOptions,
  },
  positionals: [],
  examples: ["pacioli status --addresses=3001,3002,3003", "pacioli status --cluster=7 --json"],
  async run(values, _positionals, terminal) {
    if (values.addresses.length > replicasMax) {
      throw new CommandError(
        `--addresses: a cluster has ${replicasMax} replicas at most; omit the standbys.`,
      );
    }
    const security = readClientSecurity(values);
    const { askCluster, clusterView } = await import("../cluster-status.ts");
    const status = clusterView(await askCluster(values.addresses, values.cluster, security));
    terminal.out(values.json ? status.json : status.text);
    return status.enough ? 0 : 1;
  },
});
