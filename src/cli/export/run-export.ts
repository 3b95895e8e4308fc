/** Runs `pacioli export`: opens the cluster, the data file or the backup, writes the file, and reports the snapshot's timestamp. */

import type { ExtendedClient } from "../../client/client.ts";
import { refuseExisting } from "../../formats/output-file.ts";
import { formatCount, formatJson } from "../../formats/terminal/output.ts";
import type { Terminal } from "../../formats/terminal/terminal.ts";
import { visible } from "../../formats/terminal/visible.ts";
import { formatTimestamp } from "../../formats/timestamps.ts";
import { type AnyExport, exportAny } from "../../tools/copy/export/export-any.ts";
import type { Exported } from "../../tools/copy/export/export-file.ts";
import { latestTimestamp } from "../../tools/copy/history/snapshot.ts";
import { isTigerBeetle } from "../../tools/copy/tigerbeetle.ts";
import { askCluster } from "../../tools/status/cluster-status.ts";
import { judge } from "../../tools/status/judge.ts";
import type { SocketAddress } from "../../wire/addresses.ts";
import { readClientSecurity } from "../client-tls-options.ts";
import { CommandError } from "../command-error.ts";
import { Progress } from "../progress.ts";
import { withFile } from "../with-file.ts";
import { type ClusterValues, withCluster } from "./with-cluster.ts";

interface Run extends AnyExport, ClusterValues {
  readonly addresses: readonly SocketAddress[];
  /** The folder of a backup, which replaces the cluster. */
  readonly from: string | undefined;
  /** A data file, which replaces the cluster too. */
  readonly file: string | undefined;
  readonly "backup-id": string | undefined;
  readonly json: boolean;
}

export async function runExport(run: Run, terminal: Terminal): Promise<number> {
  const { what, path, format } = run;
  refuseExisting(path);
  const progress = new Progress(terminal);
  const { rows, until, hasBookRows } = await exportFrom(run, progress, terminal).finally(() =>
    progress.clear(),
  );
  const time = formatTimestamp(until);
  terminal.out(
    run.json
      ? formatJson({ file: path, what, format, rows, until: time })
      : `exported ${formatCount(rows)} ${rows === 1 ? "row" : "rows"} of ${what} to '${visible(path)}'\n` +
          `for more files of this snapshot, add --until=${time}\n`,
  );
  if (hasBookRows)
    terminal.error(
      "pacioli: the file has rows of books, but not their names or dates; export those with --what=books.\n",
    );
  return 0;
}

async function exportFrom(run: Run, progress: Progress, terminal: Terminal): Promise<Exported> {
  if (run.from !== undefined) {
    const { exportBackup } = await import("./from-backup.ts");
    return exportBackup(run.from, run["backup-id"], run, progress);
  }
  const exportLive = async (client: ExtendedClient): Promise<Exported> => {
    if (run.file === undefined && !(await isTigerBeetle(client))) await refuseUnfinished(run);
    const { until = 0n } = run;
    // The cluster's clock may be ahead of this machine's.
    if (until > BigInt(Date.now() + 1) * 1_000_000n && until > (await latestTimestamp(client))) {
      throw new CommandError(
        `--until=${formatTimestamp(until)} is in the future; omit it to export everything so far.`,
      );
    }
    return exportAny(client, { ...run, progress });
  };
  const consequence = "No file was written.";
  const note = (text: string): void => terminal.error(`pacioli: ${visible(text)}\n`);
  return run.file === undefined
    ? withCluster(run.addresses, { ...run, onlyReads: true }, consequence, exportLive)
    : withFile(
        run.file,
        { ifMissing: "check --file", consequence, purpose: "snapshot", note },
        exportLive,
      );
}

/** Copied records arrive with past timestamps, so the file would lack some of its snapshot. A follower may lag. */
async function refuseUnfinished(run: Run): Promise<void> {
  const { leader, replicas } = judge(
    await askCluster(run.addresses, run.cluster, readClientSecurity(run)),
  );
  if (!replicas.some((one) => one.replica === leader?.replica && one.copyUnfinished)) return;
  throw new CommandError(
    "the cluster has an unfinished move or import, so the file could lack records; " +
      "let it end, or run 'pacioli move --finish' or 'pacioli import --resume'.",
  );
}
