/** `pacioli recover`: creates a replacement for a data file that a cluster has lost. */

import { clientsMaxLimit, replicasMax } from "../../core/limits.ts";
import { formatFile } from "../../server/format-file.ts";
import { defineCommand } from "../command.ts";
import { CommandError } from "../command-error.ts";
import { checkNewFile, replicaIndex } from "../new-data-file.ts";
import { flag, integer, text, u128 } from "../options.ts";
import { userPath } from "../paths.ts";
import { Progress } from "../progress.ts";
import { levelMaxOption } from "../server-options.ts";

const example =
  "pacioli recover --cluster=271828 --replica=1 --replica-count=3 /var/lib/pacioli/1.pacioli";

export const recoverCommand = defineCommand({
  name: "recover",
  summary: "Create a replacement for a replica's lost data file",
  description:
    "Creates FILE for a replica that lost its data file while the rest of the cluster keeps " +
    "running. After `pacioli start`, the replica fetches all data from the others. It does not " +
    "vote until it has caught up, so most of the others must be running: both in a cluster of " +
    "three. Give the options that the cluster was formatted with. If you find the lost file, " +
    "never start it again. With --from, FILE begins with a stopped standby's data and options; " +
    "name that file as FILE too, to promote it without a copy.",
  options: {
    from: text({ help: "Promote the standby that has this data file", valueName: "STANDBY_FILE" }),
    cluster: u128({
      help: "Id of the cluster, a 128-bit number in decimal; required without --from",
    }),
    replica: integer({
      help: "Index of the replica whose data file is lost",
      min: 0,
      max: replicasMax - 1,
      required: true,
    }),
    "replica-count": integer({
      help: "Replicas in the cluster; required without --from",
      min: 2,
      max: replicasMax,
    }),
    development: flag("The cluster was formatted with --development"),
    "clients-max": integer({
      help: "Client sessions that the cluster was formatted for",
      min: 1,
      max: clientsMaxLimit,
      defaultText: "256; with --development 64",
    }),
    "level-max": levelMaxOption({
      help: "Default of 'start --level-max' for this file, if the cluster was formatted with one",
      defaultText: "the latest level",
    }),
  },
  positionals: ["FILE"],
  examples: [example, "pacioli recover --from=3.pacioli --replica=1 1.pacioli"],
  async run(values, [file], terminal) {
    const { cluster, development, "clients-max": clientsMax, "level-max": levelMax } = values;
    const { from, replica, "replica-count": replicaCount } = values;
    const path = userPath(file!);
    if (from !== undefined) {
      const { promoteStandby } = await import("../promote-standby.ts");
      const stated = { cluster, replicaCount, clientsMax, development };
      await promoteStandby({ from: userPath(from), path, replica, levelMax, ...stated }, terminal);
      return 0;
    }
    if (cluster === undefined || replicaCount === undefined) {
      throw new CommandError(
        `recover needs --cluster and --replica-count, or --from; for example '${example}'.`,
      );
    }
    replicaIndex(replica, replicaCount);
    checkNewFile(path);
    const progress = new Progress(terminal);
    await formatFile({
      path,
      cluster,
      replica,
      replicaCount,
      development,
      clientsMax,
      levelMax,
      recovering: true,
      onProgress: progress.step,
    }).finally(() => progress.clear());
    terminal.out(
      `created '${path}' for replica ${replica} of ${replicaCount}, cluster ${cluster}; start it, and it ` +
        "rebuilds itself from the others\n",
    );
    return 0;
  },
});
