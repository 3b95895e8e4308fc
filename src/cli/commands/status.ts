/** `pacioli status`: shows the roles and the health of a running cluster's replicas. */

import { replicasMax } from "../../core/limits.ts";
import { clientTlsOptions, readClientSecurity } from "../client-tls-options.ts";
import { clusterOptions } from "../cluster-options.ts";
import { defineCommand } from "../command.ts";
import { CommandError } from "../command-error.ts";
import { flag } from "../options.ts";

export const statusCommand = defineCommand({
  name: "status",
  summary: "Show the role and health of one replica or all",
  description:
    "Asks each replica for its role, view, op, lag, format level and health, and which others " +
    "it reaches. It changes nothing and uses no client session. The exit code is 0 if a quorum " +
    "answers, including a primary that is ready. If only some replicas are asked, it is also 0 " +
    "if all of those are ready.",
  options: {
    ...clusterOptions("Addresses of all replicas in index order, or of some"),
    json: flag("As JSON; with --watch, one line per sample"),
    watch: flag("Ask again every second, until Ctrl-C"),
    ...clientTlsOptions,
  },
  positionals: [],
  examples: [
    "pacioli status --addresses=3001,3002,3003",
    "pacioli status --cluster=7 --json",
    "pacioli status --addresses=3001,3002,3003 --watch",
  ],
  async run(values, _positionals, terminal) {
    if (values.addresses.length > replicasMax) {
      throw new CommandError(
        `--addresses: a cluster has ${replicasMax} replicas at most; omit the standbys.`,
      );
    }
    const security = readClientSecurity(values);
    const { askCluster } = await import("../../tools/status/cluster-status.ts");
    const { showStatus, watchStatus } = await import("../status/run-status.ts");
    const ask = () => askCluster(values.addresses, values.cluster, security);
    return (values.watch ? watchStatus : showStatus)(ask, values.json, terminal);
  },
});
