/** `pacioli export`: writes transfers, accounts or balances to a file, as of one timestamp. */

import { standbysMax } from "../../core/limits.ts";
import { formatOfName, formats } from "../../tools/copy/export/formats.ts";
import { backupIdOption } from "../backup/backup-id-option.ts";
import { clientTlsOptions } from "../client-tls-options.ts";
import { clusterOptions } from "../cluster-options.ts";
import { defineCommand } from "../command.ts";
import { CommandError } from "../command-error.ts";
import { addresses, choice, flag, integer, text } from "../options.ts";
import { userPath } from "../paths.ts";
import { timeOf, zoneOption } from "../time-options.ts";
import { fileOption, refuseWithFile } from "../with-file.ts";

const time = (help: string, defaultText: string) => text({ help, defaultText, valueName: "TIME" });

export const exportCommand = defineCommand({
  name: "export",
  summary: "Write transfers, accounts, balances or books to a file",
  description:
    "Writes FILE from one consistent snapshot of a running cluster, a data file or a backup. It prints the " +
    "snapshot's timestamp: give that as --until to export more files of the same snapshot. " +
    "FILE appears only when it is fully written, and is never overwritten. 'pacioli import' reads " +
    "files of accounts and transfers into an empty cluster.",
  options: {
    ...clusterOptions(),
    "read-from": choice(["primary", "followers"], {
      help: "Which members do the work; the snapshot is the same",
      initial: "primary",
    }),
    standbys: addresses({
      help: "Standbys to prefer with --read-from=followers",
      initial: [],
      defaultText: "none",
    }),
    file: fileOption,
    from: text({ help: "Read this backup instead of a cluster", valueName: "DIR" }),
    "backup-id": backupIdOption,
    what: choice(["transfers", "accounts", "balances", "books"], {
      help: "What each row is",
      initial: "transfers",
    }),
    format: choice(formats, { help: "Format of the file", defaultText: "from its extension" }),
    microseconds: flag("Write Parquet times in microseconds, which Spark needs"),
    ledger: integer({ help: "Only this ledger", min: 1, max: 2 ** 32 - 1, defaultText: "all" }),
    since: time(
      "Only transfers and accounts created, or balances changed, at or after this time",
      "the beginning",
    ),
    until: time("The time of the snapshot, inclusive", "now"),
    zone: zoneOption,
    json: flag("Print the result as JSON"),
    ...clientTlsOptions,
  },
  positionals: ["FILE"],
  examples: [
    "pacioli export --addresses=3001,3002,3003 --what=transfers transfers.parquet",
    "pacioli export --what=balances --ledger=700 --until=2026-12-01T00:00Z balances.csv",
    "pacioli export --file=shop.pacioli --what=books books.jsonl",
    "pacioli export --from=/backup/ledger --what=accounts accounts.jsonl",
  ],
  async run(values, [file], terminal, { given }) {
    refuseWithFile(given, ["from", "read-from", "standbys"]);
    const forCluster = [
      "addresses",
      "cluster",
      "read-from",
      "standbys",
      ...Object.keys(clientTlsOptions),
    ];
    const stray = given.has("from") ? forCluster.find((name) => given.has(name)) : undefined;
    if (stray !== undefined) throw new CommandError(`give --from or --${stray}, not both.`);
    if (given.has("backup-id") && !given.has("from")) {
      throw new CommandError("--backup-id needs --from; give the folder of the backup too.");
    }
    if (given.has("standbys") && values["read-from"] !== "followers") {
      throw new CommandError("--standbys needs --read-from=followers; add it.");
    }
    if (values.standbys.length > standbysMax) {
      throw new CommandError(`--standbys: a cluster has ${standbysMax} standbys at most.`);
    }
    const [since, until] = (["since", "until"] as const).map((name) =>
      values[name] === undefined
        ? undefined
        : timeOf(name, values[name], { zone: values.zone, isEnd: name === "until" }),
    );
    if (file === "-") throw new CommandError("export cannot write to a pipe; give a file's name.");
    const format = values.format ?? formatOfName(file!);
    if (format === undefined) {
      throw new CommandError(
        `the name '${file}' does not tell the format; add --format=${formats.join("|")}.`,
      );
    }
    if (values.what === "books" && (format !== "jsonl" || values.ledger !== undefined)) {
      throw new CommandError(
        "--what=books writes all books as JSON Lines; give a .jsonl file, and no --ledger.",
      );
    }
    if (values.microseconds && format !== "parquet") {
      throw new CommandError("--microseconds is only for Parquet; leave it out.");
    }
    if (since !== undefined && until !== undefined && since > until) {
      throw new CommandError("--since is later than --until; swap them.");
    }
    const { runExport } = await import("../export/run-export.ts");
    const from = values.from === undefined ? undefined : userPath(values.from);
    return runExport({ ...values, since, until, from, format, path: userPath(file!) }, terminal);
  },
});
