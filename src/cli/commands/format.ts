/** `pacioli format`: creates the data file of one replica. */
import { clientsMaxLimit, replicasMax, standbysMax } from "../../core/limits.ts";
import { memberText } from "../../formats/terminal/values.ts";
import { formatFile } from "../../server/format-file.ts";
import { defineCommand } from "../command.ts";
import { CommandError } from "../command-error.ts";
import { checkNewFile, replicaIndex } from "../new-data-file.ts";
import { flag, integer, u128 } from "../options.ts";
import { userPath } from "../paths.ts";
import { levelMaxOption } from "../server-options.ts";

export const formatCommand = defineCommand({
  name: "format",
  summary: "Create the data file of a new replica",
  description:
    "Creates FILE, the data file of one replica of a new cluster, with room for its journal. An " +
    "existing file is never overwritten. All replicas of a cluster are formatted with the same " +
    "options except --replica.",
  options: {
    cluster: u128({
      help: "Id of the cluster, a 128-bit number in decimal; 0 is meant for tests",
      required: true,
    }),
    replica: integer({
      help: "Index of this replica in the cluster",
      min: 0,
      max: replicasMax - 1,
      defaultText: "0 in a cluster of one",
    }),
    standby: integer({
      help: "Instead of --replica: index of this standby; the first one's is --replica-count",
      min: 0,
      max: replicasMax + standbysMax - 1,
      defaultText: "a replica's file",
    }),
    "replica-count": integer({
      help: "Replicas in the cluster, standbys not counted",
      min: 1,
      max: replicasMax,
      initial: 1,
    }),
    development: flag("A small journal and few sessions: quick to create, not for production"),
    "clients-max": integer({
      help: "Maximum client sessions; more connected clients than that evict each other",
      min: 1,
      max: clientsMaxLimit,
      defaultText: "256; with --development 64",
    }),
    "level-max": levelMaxOption({
      help: "Default of 'start --level-max' for this file; with 8, Pacioli 0.6.0 can open it",
      defaultText: "the latest level",
    }),
  },
  positionals: ["FILE"],
  examples: [
    "pacioli format --cluster=0 --development ledger.pacioli",
    "pacioli format --cluster=271828 --replica=0 --replica-count=3 --clients-max=1024 /var/lib/pacioli/0.pacioli",
  ],
  async run(values, [file], terminal) {
    const replicaCount = values["replica-count"];
    const { standby } = values;
    const replica =
      standby === undefined
        ? replicaIndex(values.replica, replicaCount)
        : standbyIndex(standby, values.replica, replicaCount);
    const path = userPath(file!);
    checkNewFile(path);
    const { cluster, development, "clients-max": clientsMax, "level-max": levelMax } = values;
    await formatFile({ path, cluster, replica, replicaCount, development, clientsMax, levelMax });
    terminal.out(`formatted '${path}': ${memberText(replica, replicaCount)}, cluster ${cluster}\n`);
    return 0;
  },
});

/** @throws {CommandError} */
function standbyIndex(standby: number, replica: number | undefined, replicaCount: number): number {
  if (replica !== undefined) {
    throw new CommandError("--replica and --standby are mutually exclusive; give one of them.");
  }
  if (replicaCount === 1) {
    throw new CommandError("a cluster of one has no standbys; give --replica-count=2 or more.");
  }
  const last = replicaCount + standbysMax - 1;
  if (standby < replicaCount || standby > last) {
    throw new CommandError(
      `--standby=${standby} is not a standby index in a cluster of ${replicaCount}; give ` +
        `--standby=${replicaCount} to ${last}.`,
    );
  }
  return standby;
}
