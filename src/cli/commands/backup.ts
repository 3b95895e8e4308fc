/** `pacioli backup`, `backup status` and `backup verify`: online backups into a folder. */

import { tmpdir } from "node:os";
import { join } from "node:path";
import { backupDefaults } from "../../backup/defaults.ts";
import { durationRule, readDuration } from "../../backup/duration.ts";
import { formatCount, formatJson } from "../../formats/terminal/output.ts";
import { backupIdOption } from "../backup/backup-id-option.ts";
import { clientTlsOptions } from "../client-tls-options.ts";
import { type Command, defineCommand } from "../command.ts";
import { CommandError } from "../command-error.ts";
import { metricsOption } from "../metrics-option.ts";
import { addresses, flag, type Option, size, text, u128 } from "../options.ts";
import { userPath } from "../paths.ts";
import { Progress } from "../progress.ts";
import { commonOptions } from "../server-options.ts";
import { fileOption, refuseWithFile } from "../with-file.ts";

/** Milliseconds. */
function duration<Initial extends number | null>(
  help: string,
  initial: Initial,
  defaultText: string,
): Option<number | Initial> {
  return {
    valueName: "DURATION",
    help,
    defaultText,
    required: false,
    initial,
    parse(given, name) {
      const milliseconds = readDuration(given);
      if (milliseconds !== null) return milliseconds;
      throw new CommandError(`--${name} must be ${durationRule}, not '${given}'.`);
    },
  };
}

const json = flag("Print the result as JSON");

const record = defineCommand({
  name: "backup",
  summary: "Back up a running cluster or a data file, or check a backup",
  description:
    "Copies a running cluster (--addresses) or a data file (--file) into the folder DIR, and ends when the present moment is " +
    "restorable. A later run copies only what has changed. With --follow it keeps copying, so " +
    "that 'pacioli restore' can go back to any moment.\n" +
    "  pacioli backup status DIR   shows what DIR can restore\n" +
    "  pacioli backup verify DIR   reads and replays all of it",
  options: {
    addresses: addresses({ help: "Addresses of all replicas" }),
    file: fileOption,
    cluster: u128({ help: "Id of the cluster", initial: 0n }),
    follow: flag("Keep copying until SIGTERM or SIGINT"),
    keep: duration("Remove what is not needed to go back this far", null, "keep everything"),
    interval: duration(
      "How often the copied log is made durable and restorable",
      backupDefaults.intervalMs,
      "5s",
    ),
    "base-every": duration(
      "Copy a new checkpoint when the last one is this old; a restore replays the log from there",
      backupDefaults.baseEveryMs,
      "6h",
    ),
    "base-rate": size({
      help: "Most bytes per second while a checkpoint is copied",
      min: 2 ** 20,
      max: 2 ** 40,
      initial: backupDefaults.baseBytesPerSecond,
      defaultText: "64MiB",
    }),
    "scrub-rate": size({
      help: "Bytes per second that are read again to find damaged files",
      min: 2 ** 10,
      max: 2 ** 40,
      initial: backupDefaults.scrubBytesPerSecond,
      defaultText: "4MiB",
    }),
    metrics: metricsOption,
    json,
    "log-level": commonOptions["log-level"],
    log: commonOptions.log,
    ...clientTlsOptions,
  },
  positionals: ["DIR"],
  examples: [
    "pacioli backup --addresses=3001,3002,3003 /backup/ledger",
    "pacioli backup --cluster=7 --addresses=ledger-0,ledger-1,ledger-2 --follow --keep=30d /backup/ledger",
    "pacioli backup --file=shop.pacioli /backup/shop",
  ],
  async run(values, [folder], terminal, { given }) {
    refuseWithFile(given, ["follow"]);
    if (values.addresses === undefined && values.file === undefined) {
      throw new CommandError(
        "backup needs --addresses=ADDRESSES or --file=FILE; for example 'pacioli backup --addresses=3001,3002,3003 /backup/ledger'.",
      );
    }
    if (folder === "status" || folder === "verify") {
      throw new CommandError(
        `write 'pacioli backup ${folder} DIR' without these options; for a folder with that name, write './${folder}'.`,
      );
    }
    const { runBackup } = await import("../backup/run-backup.ts");
    const settings = {
      ...values,
      folder: userPath(folder!),
      keepMs: values.keep,
      intervalMs: values.interval,
      baseEveryMs: values["base-every"],
      baseBytesPerSecond: values["base-rate"],
      scrubBytesPerSecond: values["scrub-rate"],
      tls: values,
      logging: { level: values["log-level"], format: values.log },
    };
    return runBackup(settings, terminal);
  },
});

const status = defineCommand({
  name: "backup status",
  summary: "Show what a backup can restore",
  description:
    "Lists the periods that DIR can restore, and the gaps between them. It checks that all " +
    "files are there and have the right size. The exit code is 1 if one is not, if the " +
    "latest ops cannot be restored, or if the backup's release is too old for the ledger.",
  options: { "backup-id": backupIdOption, json },
  positionals: ["DIR"],
  examples: ["pacioli backup status /backup/ledger"],
  async run(values, [folder], terminal) {
    const { readCatalog } = await import("../../backup/catalog.ts");
    const { backupView } = await import("../backup/backup-status.ts");
    const { outdatedProblem } = await import("../../backup/outdated.ts");
    const catalog = await readCatalog(userPath(folder!), { id: values["backup-id"] });
    const outdated = await outdatedProblem(catalog);
    const view = backupView({ ...catalog, problems: catalog.problems.concat(outdated ?? []) });
    terminal.out(values.json ? formatJson(view.json) : view.text);
    return view.isSound ? 0 : 1;
  },
});

const verify = defineCommand({
  name: "backup verify",
  summary: "Read and replay a whole backup",
  description:
    "Checks the digest of every file in DIR, replays the whole log into a temporary data " +
    "file, and compares each checkpoint with the one that the cluster had. The exit code is " +
    "1 if anything is wrong.",
  options: {
    scratch: text({
      help: "Folder for the temporary file, which is as large as a replica's",
      valueName: "DIR",
      defaultText: "the system's temporary folder",
    }),
    "backup-id": backupIdOption,
    json,
  },
  positionals: ["DIR"],
  examples: ["pacioli backup verify --scratch=/var/tmp /backup/ledger"],
  async run(values, [folder], terminal) {
    const { readCatalog } = await import("../../backup/catalog.ts");
    const { verifyBackup } = await import("../../backup/verify.ts");
    const { backupView, verdictText } = await import("../backup/backup-status.ts");
    const { outdatedProblem } = await import("../../backup/outdated.ts");
    const { progressOf, withScratchFile } = await import("../../tools/restore/open-backup.ts");
    const catalog = await readCatalog(userPath(folder!), { id: values["backup-id"] });
    // This comes before the long replay, during which a running backup replaces the notes that it reads.
    const outdated = await outdatedProblem(catalog);
    const progress = new Progress(terminal);
    const beside = join(
      values.scratch === undefined ? tmpdir() : userPath(values.scratch),
      "pacioli-verify",
    );
    const { problems, damaged, files, opsReplayed } = await withScratchFile(beside, (path) =>
      verifyBackup(catalog, path, progressOf(progress)),
    ).finally(() => progress.clear());
    const id = catalog.identity.backupId;
    const remaining =
      damaged.size > 0 ? await readCatalog(catalog.folder, { id, damaged }) : catalog;
    const view = backupView({ ...remaining, problems: problems.concat(outdated ?? []) });
    const done = `read ${formatCount(files)} files and replayed ${formatCount(opsReplayed)} ops`;
    const verdict = verdictText({ ...remaining, problems }, outdated !== null);
    terminal.out(
      values.json
        ? formatJson({ ...view.json, files, opsReplayed })
        : `${view.text}${done}: ${verdict}\n`,
    );
    return view.isSound ? 0 : 1;
  },
});

export const backupCommand: Command = {
  ...record,
  run(args, terminal) {
    const [first, ...rest] = args;
    if (first === "status") return status.run(rest, terminal);
    return first === "verify" ? verify.run(rest, terminal) : record.run(args, terminal);
  },
};
