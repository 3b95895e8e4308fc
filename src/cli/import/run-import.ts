/** Runs `pacioli import`: checks the cluster and the files, imports, and reports what differs from the original. */
import type { ExtendedClient } from "../../client/client.ts";
import { type Checked, checkFiles, type Files } from "../../records/import/check-files.ts";
import { importBooks } from "../../records/import/import-books.ts";
import type { SocketAddress } from "../../wire/addresses.ts";
import type { ClientTlsValues } from "../client-tls-options.ts";
import type { Terminal } from "../command.ts";
import { CommandError } from "../command-error.ts";
import { withCluster } from "../export/with-cluster.ts";
import { formatCount } from "../output.ts";
import { Progress } from "../progress.ts";

interface Run extends Files, ClientTlsValues {
  readonly addresses: readonly SocketAddress[];
  readonly cluster: bigint;
  readonly resume: boolean;
  readonly "dry-run": boolean;
}

const holdsListedMax = 5;

export async function runImport(run: Run, terminal: Terminal): Promise<number> {
  const progress = new Progress(terminal);
  try {
    const { checked, text } = await (run["dry-run"] ? dryRun : realRun)(run, progress);
    progress.clear();
    terminal.out(`${text}\n`);
    warnOfHolds(checked, terminal);
    return 0;
  } finally {
    progress.clear();
  }
}

interface Outcome {
  readonly checked: Checked;
  readonly text: string;
}

async function dryRun(run: Run, progress: Progress): Promise<Outcome> {
  const checked = await checkFiles(run, progress);
  return { checked, text: `checked ${counts(checked)}; nothing was imported` };
}

async function realRun(run: Run, progress: Progress): Promise<Outcome> {
  const refuseUsed = async (client: ExtendedClient): Promise<void> => {
    if (run.resume || (await client.queryAccounts({ limit: 1 })).length === 0) return;
    throw new CommandError(
      "the cluster is not empty; import into a new cluster, or add --resume to continue an import of these files.",
    );
  };
  // Before the long check of the files, and again after it. An idle session could be evicted meanwhile.
  await withCluster(run.addresses, run, "Nothing was imported.", refuseUsed);
  const checked = await checkFiles(run, progress);
  const advice = "To continue the import, repeat the command with --resume.";
  const skipped = await withCluster(run.addresses, run, advice, async (client) => {
    await refuseUsed(client);
    return importBooks(client, checked, progress);
  });
  const resumed = skipped === 0 ? "" : ` (${formatCount(skipped)} were there already)`;
  return { checked, text: `imported ${counts(checked)}${resumed}; all balances match` };
}

function counts({ accounts, transfers }: Checked): string {
  return `${formatCount(accounts.contents.rows)} accounts and ${formatCount(transfers.contents.rows)} transfers`;
}

function warnOfHolds({ books }: Checked, terminal: Terminal): void {
  const ids: bigint[] = [];
  let count = 0;
  for (const { id, timeout } of books.holds.values()) {
    if (timeout === 0) continue;
    count += 1;
    if (count <= holdsListedMax) ids.push(id);
  }
  if (count === 0) return;
  const listed = `${ids.join(", ")}${count > ids.length ? ", …" : ""}`;
  terminal.error(
    `pacioli: imported holds never expire, and ${formatCount(count)} of the open ones had a timeout (ids ${listed}); post or void them.\n`,
  );
}
