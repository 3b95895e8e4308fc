/** `pacioli restore`: brings a whole cluster back, from a backup folder or from a copy of one replica's data file. */
import { statSync } from "node:fs";
import { replicasMax } from "../../core/limits.ts";
import { defineCommand, type Terminal } from "../command.ts";
import { CommandError } from "../command-error.ts";
import { checkNewFile } from "../new-data-file.ts";
import { flag, integer, text } from "../options.ts";
import { userPath } from "../paths.ts";
import { Progress } from "../progress.ts";
import type { RestoreSettings } from "../restore-file.ts";
import { timeOrOpOf, zoneOption } from "../time-options.ts";
import { memberText } from "../values.ts";

export const restoreCommand = defineCommand({
  name: "restore",
  summary: "Restore a whole cluster from a backup, or from a copy of one data file",
  description:
    "Creates FILE, the data file of one replica. Stop all replicas, move the old files away, " +
    "and restore every replica from the same source and to the same op. Then start them all. " +
    "Changes after that op are lost. To replace one lost file in a running cluster, use " +
    "`pacioli recover`.",
  options: {
    from: text({
      help: "A folder of 'pacioli backup', or a copy of a stopped replica's file; it is not modified",
      valueName: "PATH",
      required: true,
    }),
    replica: integer({
      help: "Index of the replica to restore; a copy may come from another replica",
      min: 0,
      max: replicasMax - 1,
      defaultText: "0 in a cluster of one",
    }),
    until: text({
      help: "From a backup: the last moment or op to keep, such as 2026-12-01T14:30Z",
      valueName: "TIME|OP",
      defaultText: "the latest",
    }),
    zone: zoneOption,
    "later-transfers": text({
      help: "From a backup: write the transfers after --until to this .csv, .jsonl or .parquet file, or 'none'",
      valueName: "FILE",
      defaultText: "FILE.later-transfers.csv",
    }),
    "dry-run": flag("Check everything that the restore would read, and write nothing"),
    damaged: flag("Last resort: restore what remains of a damaged copy. Give it for every replica"),
  },
  positionals: ["FILE"],
  examples: [
    "pacioli restore --from=/backup/ledger --until=2026-12-01T14:30Z --replica=1 /var/lib/pacioli/1.pacioli",
    "pacioli restore --from=/backup/ledger.pacioli --replica=1 /var/lib/pacioli/1.pacioli",
  ],
  async run(values, [file], terminal, { given }) {
    const path = userPath(file!);
    const from = userPath(values.from);
    const until = timeOrOpOf(values, terminal);
    const { replica, damaged, "dry-run": dryRun, "later-transfers": laterName } = values;
    // A dry run comes before the old file is moved away.
    if (!dryRun) checkNewFile(path);
    if (!isFolder(from)) {
      const option = ["until", "later-transfers"].find((name) => given.has(name));
      if (option !== undefined) {
        throw new CommandError(
          `--${option} needs a backup folder, and '${from}' is none; check the path after --from.`,
        );
      }
      await restoreCopy({ from, path, replica, damaged, dryRun }, terminal);
      return 0;
    }
    if (damaged) {
      throw new CommandError(
        "--damaged is for a copy of a data file; with a backup, give an --until before the damage.",
      );
    }
    const later =
      laterName === "none" ? null : userPath(laterName ?? `${path}.later-transfers.csv`);
    const { restoreBackup } = await import("../backup/restore-backup.ts");
    await restoreBackup({ from, path, replica, until, later, dryRun }, terminal);
    return 0;
  },
});

function isFolder(path: string): boolean {
  try {
    return statSync(path).isDirectory();
  } catch {
    return false; // Opening it as a copy reports why.
  }
}

async function restoreCopy(settings: RestoreSettings, terminal: Terminal): Promise<void> {
  const { restoreDataFile } = await import("../restore-file.ts");
  const progress = new Progress(terminal);
  const { replica, format, log } = await restoreDataFile(settings, (what, done, all) =>
    progress.show(what, done, all, 0),
  ).finally(() => progress.clear());
  const member = `'${settings.path}': ${memberText(replica, format.replicaCount)}`;
  if (log === null) {
    terminal.out(`would restore ${member}; 'pacioli inspect' shows the copy's log\n`);
    return;
  }
  const { op, opKnown } = log;
  const missing =
    opKnown > op ? `; the copy lacks op ${op + 1}, so later ops up to ${opKnown} are dropped` : "";
  terminal.out(`restored ${member}, with the log up to op ${op}${missing}\n`);
}
