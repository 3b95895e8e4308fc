/** Runs `pacioli move`: connects to both clusters, makes one pass, and says what was compared and what comes next. */
import { lookup } from "node:dns/promises";
import type { ExtendedClient } from "../../client/client.ts";
import { countOf, formatCount } from "../../formats/terminal/output.ts";
import type { Terminal } from "../../formats/terminal/terminal.ts";
import { formatTimestamp } from "../../formats/timestamps.ts";
import { checkMove } from "../../tools/copy/move/check.ts";
import { probeCopies } from "../../tools/copy/move/copies.ts";
import { type Counts, movePass } from "../../tools/copy/move/move.ts";
import type { SocketAddress } from "../../wire/addresses.ts";
import { CommandError } from "../command-error.ts";
import { clusterAwaitsCopies } from "../export/unfinished-copy.ts";
import { type ClusterValues, withCluster } from "../export/with-cluster.ts";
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
const unfinished =
  "the move is not finished; stop the applications, and repeat the command with --finish instead of --check.";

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
  await withCluster(run.addresses, run, "Nothing was copied.", async (target, askStatus) => {
    await probeCopies(target);
    // First, because the advice of the check would end the move with transfers at the wrong times.
    if (run.check && (await clusterAwaitsCopies(target, askStatus)))
      throw new CommandError(unfinished);
    await withCluster(run.from, old, "To continue the move, repeat the command.", (source) =>
      run.check
        ? check({ source, target }, run, terminal)
        : copy({ source, target }, run, terminal),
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

async function check(sides: Sides, run: Run, terminal: Terminal): Promise<void> {
  const bar = new Progress(terminal);
  const { compareSince } = run;
  const checked = await checkMove({ ...sides, compareSince, bar }).finally(() => bar.clear());
  if (checked.outcome === "unfinished") throw new CommandError(unfinished);
  if (checked.outcome === "lacking") {
    const { noun, count, since } = checked;
    throw new CommandError(
      `the new cluster lacks ${formatCount(count)} of the old one's ${noun}s; stop what writes them, list them with ` +
        `'pacioli export --what=${noun}s --since=${formatTimestamp(since)}', and ` +
        `${noun === "account" ? "create them" : "give that file, without the expiries of earlier holds, to 'pacioli resubmit'"} on the new cluster.`,
    );
  }
  const { accounts, transfers } = checked.own;
  terminal.out(equalLine(checked.compared, compareSince));
  if (accounts + transfers > 0) {
    terminal.out(
      `only in the new cluster: ${countOf(accounts, "later account")}, and ${countOf(transfers, "later transfer")}\n`,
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
  const skip = comparedUntil === 0n ? "" : ` --compare-since=${formatTimestamp(comparedUntil)}`;
  const next = finish
    ? "the move is finished; start the applications with the new addresses, then use --check before you stop the old cluster"
    : `to finish, stop the applications, and repeat this with --finish${skip}`;
  terminal.out(`${equalLine(compared, compareSince)}${next}\n`);
}

function equalLine(compared: Counts, compareSince: bigint): string {
  const since = compareSince === 0n ? "" : ` since ${formatTimestamp(compareSince)}`;
  return `equal on both sides: ${counts(compared)}${since}\n`;
}

function counts({ accounts, transfers }: Counts): string {
  return `${countOf(accounts, "account")}, and ${countOf(transfers, "transfer or expiry", "transfers and expiries")}`;
}
