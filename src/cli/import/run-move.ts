/** Runs `pacioli move`: connects to both clusters, makes one pass, and says what was compared and what comes next. */
import type { ExtendedClient } from "../../client/client.ts";
import { probeCopies } from "../../records/move/copies.ts";
import { type Moved, movePass } from "../../records/move/move.ts";
import { formatTimestamp } from "../../records/timestamps.ts";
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
  readonly compareSince: bigint;
}

export async function runMove(run: Run, terminal: Terminal): Promise<number> {
  const { from, addresses, finish, compareSince } = run;
  if (
    from.some((old) => addresses.some(({ host, port }) => host === old.host && port === old.port))
  ) {
    throw new CommandError(
      "--from and --addresses name the same cluster; give the new one as --addresses.",
    );
  }
  const bar = new Progress(terminal);
  const old = {
    ...run,
    cluster: run["from-cluster"] ?? run.cluster,
    onlyReads: true,
    withoutTls: true,
  };
  async function into(target: ExtendedClient): Promise<Moved> {
    await probeCopies(target);
    return withCluster(from, old, "To continue the move, repeat the command.", (source) =>
      movePass({ source, target, finishes: finish, compareSince, bar }),
    );
  }
  const { copied, compared, comparedUntil } = await withCluster(
    addresses,
    run,
    "Nothing was copied.",
    into,
  ).finally(() => bar.clear());
  const since = compareSince === 0n ? "" : ` since ${formatTimestamp(compareSince)}`;
  const skip = comparedUntil === 0n ? "" : ` --compare-since=${formatTimestamp(comparedUntil)}`;
  const next = finish
    ? "the move is finished; stop the old cluster, and give the applications the new addresses"
    : `to finish, stop the applications, and repeat this with --finish${skip}`;
  terminal.out(
    `copied ${counts(copied)}\nequal on both sides: ${counts(compared)}${since}\n${next}\n`,
  );
  return 0;
}

function counts({ accounts, transfers }: Moved["copied"]): string {
  return `${formatCount(accounts)} accounts, and ${formatCount(transfers)} transfers and expiries`;
}
