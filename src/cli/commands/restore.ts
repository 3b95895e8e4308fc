/** `pacioli restore`: brings a whole cluster back from one copy of one replica's data file. */
import { replicasMax } from "../../core/limits.ts";
import { defineCommand } from "../command.ts";
import { checkNewFile } from "../new-data-file.ts";
import { flag, integer, text } from "../options.ts";
import { userPath } from "../paths.ts";
import { Progress } from "../progress.ts";
import { memberText } from "../values.ts";

export const restoreCommand = defineCommand({
  name: "restore",
  summary: "Restore a whole cluster from a copy of one data file",
  description:
    "Creates FILE, the data file of one replica, from a copy of any replica's file. If too " +
    "many files are lost for the cluster to recover, stop all replicas, move the old files " +
    "away, and restore every replica from the same copy. Then start them all. Changes made " +
    "after the copy are lost. Never run restored and old files together. To replace one lost " +
    "file in a running cluster, use `pacioli recover`.",
  options: {
    from: text({
      help: "The copy, taken while its replica was stopped; it is not modified",
      valueName: "PATH",
      required: true,
    }),
    replica: integer({
      help: "Index of the replica to restore; the copy may come from another replica",
      min: 0,
      max: replicasMax - 1,
      defaultText: "0 in a cluster of one",
    }),
    damaged: flag("Last resort: restore what remains of a damaged copy. Give it for every replica"),
  },
  positionals: ["FILE"],
  examples: [
    "pacioli restore --from=/backup/ledger.pacioli --replica=1 /var/lib/pacioli/1.pacioli",
  ],
  async run(values, [file], terminal) {
    const path = userPath(file!);
    const from = userPath(values.from);
    checkNewFile(path);
    const { restoreDataFile } = await import("../restore-file.ts");
    const progress = new Progress(terminal);
    const { replica, damaged } = values;
    try {
      const restored = await restoreDataFile({ from, path, replica, damaged }, (what, done, all) =>
        progress.show(what, done, all, 0),
      );
      progress.clear();
      const { op, opKnown, format } = restored;
      const missing =
        opKnown > op
          ? `; the copy lacks op ${op + 1}, so later ops up to ${opKnown} are dropped`
          : "";
      terminal.out(
        `restored '${path}': ${memberText(restored.replica, format.replicaCount)}, with the log up to op ` +
          `${op}${missing}\n`,
      );
      return 0;
    } finally {
      progress.clear();
    }
  },
});
