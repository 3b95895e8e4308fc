/** Runs `pacioli move`: connects to both clusters, makes one pass, and says what was compared and what comes next. */
import { lookup } from "node:dns/promises";
import type { ExtendedClient } from "../../client/client.ts";
import { probeCopies } from "../../import-export/move/copies.ts";
import { lateRows } from "../../import-export/move/late-rows.ts";
import { type Moved, movePass } from "../../import-export/move/move.ts";
import { formatTimestamp } from "../../import-export/timestamps.ts";
import type { SocketAddress } from "../../wire/addresses.ts";
import type { Terminal } from "../command.ts";
import { CommandError } from "../command-error.ts";
import { type ClusterValues, withCluster } from "../export/with-cluster.ts";
import { formatCount } from "../output.ts";
import { Progress } from "../progress.ts";

interface Run extends ClusterValues {
  readonly addresses: readonly SocketAddress[];
  readonly from: readonly SocketAddress[];
  readonly "from-cluster": bigint | undefined;
  readonly finish: boolean;
  readonly check: boolean;
  readonly compareSince: bigint;
}

interface Sides {
  readonly source: ExtendedClient;
  readonly target: ExtendedClient;
}

const quietMs = 2000;

export async function runMove(run: Run, terminal: Terminal): Promise<number> {
  if (run.check && run.finish) throw new CommandError("give --finish or --check, not both.");
  const [olds, news] = await Promise.all([resolved(run.from), resolved(run.addresses)]);
  if (olds.some((address) => news.includes(address))) {
    throw new CommandError(
      "--from and --addresses name the same cluster; give the new one as --addresses.",
    );
  }
  const old = {
    ...run,
    cluster: run["from-cluster"] ?? run.cluster,
    clusterAdvice: "give the old cluster's id to the new one, or as --from-cluster",
    onlyReads: true,
    withoutTls: true,
  };
  await withCluster(run.addresses, run, "Nothing was copied.", async (target) => {
    await probeCopies(target);
    await withCluster(run.from, old, "To continue the move, repeat the command.", (source) =>
      run.check ? check({ source, target }, terminal) : copy({ source, target }, run, terminal),
    );
  });
  return 0;
}

/** Leaves out unknown names, which the connection reports. */
async function resolved(addresses: readonly SocketAddress[]): Promise<string[]> {
  const lists = addresses.map(async ({ host, port }) => {
    const found = await lookup(host, { all: true }).catch(() => []);
    return found.map(({ address }) => `${address} ${port}`);
  });
  return (await Promise.all(lists)).flat();
}

async function check({ source, target }: Sides, terminal: Terminal): Promise<void> {
  for (const noun of ["account", "transfer"] as const) {
    const { count, since } = await lateRows(noun, source, target);
    if (count === 0) continue;
    throw new CommandError(
      `the new cluster lacks ${formatCount(count)} of the old one's ${noun}s; stop what writes them, list them with ` +
        `'pacioli export --what=${noun}s --since=${formatTimestamp(since)}', and ` +
        `${noun === "account" ? "create them" : "give that file, without the expiries of earlier holds, to 'pacioli resubmit'"} on the new cluster.`,
    );
  }
  terminal.out("the new cluster has every account and transfer of the old one\n");
}

async function copy(
  sides: Sides,
  { finish, compareSince }: Run,
  terminal: Terminal,
): Promise<void> {
  const bar = new Progress(terminal);
  const { compared, comparedUntil } = await movePass({
    ...sides,
    finishes: finish,
    quietMs,
    compareSince,
    bar,
    onCopied(copied) {
      bar.clear();
      terminal.out(`copied ${counts(copied)}\n`);
    },
  }).finally(() => bar.clear());
  const since = compareSince === 0n ? "" : ` since ${formatTimestamp(compareSince)}`;
  const skip = comparedUntil === 0n ? "" : ` --compare-since=${formatTimestamp(comparedUntil)}`;
  const next = finish
    ? "the move is finished; start the applications with the new addresses, then use --check before you stop the old cluster"
    : `to finish, stop the applications, and repeat this with --finish${skip}`;
  terminal.out(`equal on both sides: ${counts(compared)}${since}\n${next}\n`);
}

function counts({ accounts, transfers }: Moved["copied"]): string {
  return `${formatCount(accounts)} accounts, and ${formatCount(transfers)} transfers and expiries`;
}
