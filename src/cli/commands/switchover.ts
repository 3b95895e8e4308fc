/** `pacioli switchover`: makes another replica the primary. */

import { replicasMax } from "../../core/limits.ts";
import { clientTlsOptions, readClientSecurity } from "../client-tls-options.ts";
import { clusterOptions } from "../cluster-options.ts";
import { defineCommand } from "../command.ts";
import { CommandError } from "../command-error.ts";
import { integer } from "../options.ts";

export const switchoverCommand = defineCommand({
  name: "switchover",
  summary: "Make another replica the primary",
  description:
    "The primary answers the requests under way, and hands over to a follower that is up to date. " +
    "No request fails. The exit code is 0 once the new primary is ready, or if the replica that " +
    '--to names is the primary already. With access control, it needs "admin": "all".',
  options: {
    ...clusterOptions("Addresses of all replicas, in index order"),
    to: integer({
      help: "Index of the new primary",
      min: 0,
      max: replicasMax - 1,
      defaultText: "the fittest follower",
    }),
    ...clientTlsOptions,
  },
  positionals: [],
  examples: [
    "pacioli switchover --addresses=3001,3002,3003",
    "pacioli switchover --addresses=3001,3002,3003 --to=2",
  ],
  async run(values, _positionals, terminal) {
    if (values.addresses.length > replicasMax) {
      throw new CommandError(
        `--addresses: a cluster has ${replicasMax} replicas at most; omit the standbys.`,
      );
    }
    const security = readClientSecurity(values);
    const { askCluster } = await import("../../tools/status/cluster-status.ts");
    const { switchOver } = await import("../../tools/status/switchover.ts");
    const { from, to, view } = await switchOver(
      values.addresses,
      (addresses, request) => askCluster(addresses, values.cluster, security, request),
      values.to,
    );
    const moved = from === to ? "already" : `now, instead of replica ${from}`;
    terminal.out(`replica ${to} is the primary ${moved} (view ${view})\n`);
    return 0;
  },
});
