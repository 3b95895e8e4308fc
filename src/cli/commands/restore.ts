/**
 * `pacioli restore`: brings a whole cluster back, from backup folders or from data files that have survived.
 * `undo` and `resize` are names for two of its uses.
 */
import { resolve } from "node:path";
import { clientsMaxLimit, replicasMax } from "../../core/limits.ts";
import type { Terminal } from "../../formats/terminal/terminal.ts";
import { visible } from "../../formats/terminal/visible.ts";
import { bookNamePattern } from "../../protocol/books/chart.ts";
import { backupIdOption } from "../backup/backup-id-option.ts";
import type { FormatChange } from "../backup/resize-format.ts";
import type { Without } from "../backup/restore-run.ts";
import { defineCommand } from "../command.ts";
import { CommandError } from "../command-error.ts";
import { encodingOption } from "../encoding-option.ts";
import { checkNewFile } from "../new-data-file.ts";
import {
  choice,
  flag,
  initialValues,
  integer,
  type OptionValues,
  text,
  texts,
  u128,
} from "../options.ts";
import { userPath } from "../paths.ts";
import { timeOrOpOf, zoneOption } from "../time-options.ts";

/** Options that no data file can serve. */
const backupOnly = ["until", "later-transfers", "without"];

/** Every source is compared with every other. */
const sourcesMax = 32;

const options = {
  from: texts({
    help: "A folder of 'pacioli backup', or a stopped replica's file; repeat it for each source",
    valueName: "PATH",
    required: true,
  }),
  "backup-id": backupIdOption,
  replica: integer({
    help: "Create only this replica's file; restore the others from the same source to the same op",
    min: 0,
    max: replicasMax - 1,
    defaultText: "all",
  }),
  "replica-count": integer({
    help: "Resize to this many replicas, and retire the old data files",
    min: 1,
    max: replicasMax,
    defaultText: "as before",
  }),
  "accept-loss": flag(
    "Resize even if acknowledged ops may be lost, as with damaged blocks or a backup alone",
  ),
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
  without: text({
    help: "From a backup: leave out the transfers and entries that this file names, and keep all later ones",
    valueName: "IDS_FILE",
  }),
  book: text({
    help: "With --without: the book of the keys for which the file names none",
    valueName: "NAME",
    defaultText: "the one that has the key",
  }),
  encoding: { ...encodingOption, help: "With --without: of a file without a byte order mark" },
  accept: text({
    help: "With --without: accept the list of other changes that has this code, or 'all'",
    valueName: "CODE",
  }),
  "dry-run": flag("Check everything that the restore would read, and create no FILE"),
  damaged: flag("Last resort: restore what remains of a damaged data file, if that can start"),
};

export const restoreCommand = defineCommand({
  name: "restore",
  summary: "Restore a whole cluster, from a backup or data files",
  description:
    "Creates the data files of a cluster: name one FILE for each replica, in order. Of several " +
    "sources, it takes the one that reaches furthest; data files fill each other's gaps. Stop all " +
    "replicas, and start them on the new files. To replace one lost file in a running cluster, use `pacioli recover`.",
  options,
  positionals: ["FILE..."],
  examples: [
    "pacioli restore --from=/backup/ledger --until=2026-12-01T14:30Z 0.pacioli 1.pacioli 2.pacioli",
    "pacioli restore --from=/backup/ledger --from=old/1.pacioli 0.pacioli 1.pacioli 2.pacioli",
  ],
  run,
});

/** `undo` and `resize` take only some of the options, and leave the others at these. */
const defaults = initialValues(options);

export const undoCommand = defineCommand({
  name: "undo",
  summary: "Rebuild a cluster from its backup, without some transfers or entries",
  description:
    "Creates new data files, one FILE for each replica, in which the mistakes never happened and " +
    "the rest of the backup is kept. If that changes anything else, it lists the changes and " +
    "stops. What the backup lacks is lost. So stop your applications first, and wait until " +
    "'latest' in 'pacioli backup status' is later than that. Then stop " +
    "all replicas, and start them on the new files. To take back an entry on the record " +
    "and without downtime, use 'pacioli books reverse'.",
  options: {
    from: { ...options.from, help: "A folder of 'pacioli backup'; may be repeated" },
    without: { ...options.without, help: "The transfers and entries to leave out", required: true },
    book: { ...options.book, help: "The book of the keys for which the file names none" },
    encoding: encodingOption,
    accept: {
      ...options.accept,
      help: "Accept the list of other changes with this code, or 'all'",
    },
    "backup-id": options["backup-id"],
    replica: options.replica,
    until: { ...options.until, help: "Also leave out everything after this moment or op" },
    zone: options.zone,
    "later-transfers": options["later-transfers"],
    "dry-run": flag("List the changes, and create no FILE"),
  },
  positionals: ["FILE..."],
  examples: ["pacioli undo --from=/backup/ledger --without=ids.txt 0.pacioli 1.pacioli 2.pacioli"],
  run: (values, ...rest) => run({ ...defaults, ...values }, ...rest),
});

export const resizeCommand = defineCommand({
  name: "resize",
  summary: "Change a stopped cluster's size, journal, sessions or id",
  description:
    "Creates new data files, one FILE for each replica in order, and retires the old ones. Stop " +
    "all replicas first, and name each old file with --from.",
  options: {
    from: options.from,
    "replica-count": options["replica-count"],
    cluster: u128({
      help: "The new cluster id, a 128-bit number in decimal",
      defaultText: "as before",
    }),
    journal: choice(["large", "small"], {
      help: "1,024 slots for production, or the 64 of --development",
      defaultText: "as before",
    }),
    "clients-max": integer({
      help: "The new number of client sessions",
      min: 1,
      max: clientsMaxLimit,
      defaultText: "as before",
    }),
    "accept-loss": options["accept-loss"],
    "backup-id": options["backup-id"],
    replica: options.replica,
    "dry-run": flag("Check the sources, but create and retire no file"),
    damaged: options.damaged,
  },
  positionals: ["FILE..."],
  examples: [
    "pacioli resize --from=ledger.pacioli --replica-count=3 --cluster=7 --journal=large --clients-max=1024 0.pacioli 1.pacioli 2.pacioli",
    "pacioli resize --from=old.pacioli --clients-max=2048 new.pacioli",
  ],
  run({ cluster, journal, "clients-max": clientsMax, ...values }, files, terminal, parsed) {
    const keepsFormat = (cluster ?? journal ?? clientsMax) === undefined;
    if (keepsFormat && values["replica-count"] === undefined) {
      throw new CommandError(
        "resize needs --replica-count, --cluster, --journal or --clients-max; give those that are to change.",
      );
    }
    // Runs with different options would make two clusters of one ledger.
    if (!keepsFormat && values.replica !== undefined) {
      throw new CommandError(
        "--cluster, --journal and --clients-max need all new files in one run; leave out --replica.",
      );
    }
    return run({ ...defaults, ...values }, files, terminal, parsed, {
      cluster,
      journal,
      clientsMax,
    });
  },
});

async function run(
  values: OptionValues<typeof options>,
  files: readonly string[],
  terminal: Terminal,
  { given }: { readonly given: ReadonlySet<string> },
  change?: FormatChange,
): Promise<number> {
  const paths = files.map((file) => userPath(file));
  const from = values.from.map((source) => userPath(source));
  const until = timeOrOpOf(values, terminal);
  const { replica, damaged, "dry-run": dryRun, "backup-id": backupId } = values;
  const { "replica-count": replicaCount, "accept-loss": acceptsLoss } = values;
  const resize = (change ?? replicaCount) === undefined ? null : { ...change, replicaCount };
  if (acceptsLoss && resize === null) {
    throw new CommandError("--accept-loss is for a resize; give --replica-count, or leave it out.");
  }
  const laterName = values["later-transfers"] ?? `${paths[0]}.later-transfers.csv`;
  const later = laterName === "none" ? null : userPath(laterName);
  if (replica !== undefined && paths.length > 1) {
    throw new CommandError(
      "--replica is for a single FILE; leave it out to create the files of all replicas.",
    );
  }
  const outputs = later === null ? paths : [...paths, later];
  if (new Set(outputs.map((path) => resolve(path))).size < outputs.length) {
    throw new CommandError("two of the new files have the same name; give each its own.");
  }
  // A dry run comes before the old files are moved away.
  if (!dryRun) for (const path of paths) checkNewFile(path);
  await checkSources(from, given);
  const without = await withoutOf(values, terminal);
  const { restore } = await import("../backup/restore-sources.ts");
  await restore(
    {
      from,
      backupId,
      paths,
      replica,
      resize,
      acceptsLoss,
      until,
      later,
      without,
      damaged,
      dryRun,
    },
    terminal,
  );
  return 0;
}

async function withoutOf(
  {
    without: file,
    accept,
    book,
    encoding,
  }: Record<"without" | "accept" | "book" | "encoding", string | undefined>,
  terminal: Terminal,
): Promise<Without | null> {
  if (book !== undefined && (file === undefined || !bookNamePattern.test(book)))
    throw new CommandError("--book needs --without, and takes the name of a book.");
  if (accept !== undefined && (file === undefined || !/^(all|[0-9a-f]{12})$/.test(accept))) {
    throw new CommandError(
      "--accept needs --without, and takes the code that it printed, or 'all'.",
    );
  }
  if (encoding !== undefined && file === undefined)
    throw new CommandError("--encoding needs --without; leave it out.");
  if (file === undefined) return null;
  const { readIds } = await import("../../tools/restore/undo/ids-file.ts");
  const warn = (text: string): void => terminal.error(`warning: ${visible(text)}\n`);
  return { ids: await readIds(userPath(file), { book, encoding, warn }), accept };
}

async function checkSources(from: readonly string[], given: ReadonlySet<string>): Promise<void> {
  if (from.length > sourcesMax) {
    throw new CommandError(
      `--from is given more than ${sourcesMax} times; leave out the oldest sources.`,
    );
  }
  const { isFolder } = await import("../../tools/restore/choose.ts");
  const file = from.find((path) => !isFolder(path));
  const names = from.some(isFolder) ? backupOnly : [...backupOnly, "backup-id"];
  const option = names.find((name) => given.has(name));
  if (file !== undefined && option !== undefined) {
    const remedy =
      from.length === 1 ? "check the path after --from" : "give only backups after --from";
    throw new CommandError(`--${option} needs a backup folder, and '${file}' is none; ${remedy}.`);
  }
  if (file === undefined && given.has("damaged")) {
    throw new CommandError(
      "--damaged is for a copy of a data file; with a backup, give an --until before the damage.",
    );
  }
}
