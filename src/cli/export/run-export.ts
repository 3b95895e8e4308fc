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
import type { SocketAddress } from "../../wire/addresses.ts";
import { CommandError } from "../command-error.ts";
import { Progress } from "../progress.ts";
import { withFile } from "../with-file.ts";
import { clusterAwaitsCopies, ledgerAwaitsCopies } from "./unfinished-copy.ts";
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

interface Written extends Exported {
  /** The data file or the backup has an unfinished move or import. */
  readonly mayLackRecords?: boolean;
}

export async function runExport(run: Run, terminal: Terminal): Promise<number> {
  const { what, path, format } = run;
  refuseExisting(path);
  const progress = new Progress(terminal);
  const written = await exportFrom(run, progress, terminal).finally(() => progress.clear());
  const { rows, until, hasBookRows, mayLackRecords } = written;
  const time = formatTimestamp(until);
  terminal.out(
    run.json
      ? formatJson({
          file: path,
          what,
          format,
          rows,
          until: time,
          ...(mayLackRecords && { mayLackRecords }),
        })
      : `exported ${formatCount(rows)} ${rows === 1 ? "row" : "rows"} of ${what} to '${visible(path)}'\n` +
          `for more files of this snapshot, add --until=${time}\n`,
  );
  if (hasBookRows)
    terminal.error(
      "pacioli: the file has rows of books, but not their names or dates; export those with --what=books.\n",
    );
  if (mayLackRecords) {
    throw new CommandError(
      `the export was written, but may lack records, because the ${run.from === undefined ? "data file" : "backup"} has an unfinished move or import; ` +
        "use it only to rescue data, or export again from a ledger in which that has finished.",
    );
  }
  return 0;
}

/**
 * Copied records arrive with past timestamps, so a ledger with an unfinished copy lacks part of its snapshot. A cluster
 * is refused, because it can finish. A data file or a backup may be all that is left, so the command fails only after
 * it has written the file.
 */
async function exportFrom(run: Run, progress: Progress, terminal: Terminal): Promise<Written> {
  const exportLocal = async (ledger: ExtendedClient, until = run.until): Promise<Written> => ({
    ...(await exportAny(ledger, { ...run, until, progress })),
    mayLackRecords: ledgerAwaitsCopies(ledger),
  });
  if (run.from !== undefined) {
    const { exportBackup } = await import("./from-backup.ts");
    return exportBackup(run.from, run["backup-id"], run, progress, exportLocal);
  }
  const consequence = "No file was written.";
  if (run.file !== undefined) {
    const note = (text: string): void => terminal.error(`pacioli: ${visible(text)}\n`);
    const use = { ifMissing: "check --file", consequence, purpose: "snapshot", note } as const;
    return withFile(run.file, use, async (ledger) => {
      await refuseFuture(ledger, run);
      return exportLocal(ledger);
    });
  }
  const values = { ...run, onlyReads: true };
  return withCluster(run.addresses, values, consequence, async (client, askStatus) => {
    if (await clusterAwaitsCopies(client, askStatus)) {
      throw new CommandError(
        "the cluster has an unfinished move or import, so the file could lack records; " +
          "let it end, run 'pacioli move --finish' or 'pacioli import --resume', or rescue what is there by exporting a backup with --from.",
      );
    }
    await refuseFuture(client, run);
    return exportAny(client, { ...run, progress });
  });
}

async function refuseFuture(client: ExtendedClient, { until = 0n }: Run): Promise<void> {
  // The cluster's clock may be ahead of this machine's.
  if (until > BigInt(Date.now() + 1) * 1_000_000n && until > (await latestTimestamp(client))) {
    throw new CommandError(
      `--until=${formatTimestamp(until)} is in the future; omit it to export everything so far.`,
    );
  }
}
