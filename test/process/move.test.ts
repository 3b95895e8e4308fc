// @module-tag nightly
/** A move of random transfers into three replicas, which are killed meanwhile. */
import { afterAll, expect, onTestFinished, test } from "vitest";
import {
  AccountFlags,
  createClient,
  type NewTransfer,
  TransferFlags,
} from "../../src/client/index.ts";
import { senderOf, withSender } from "../../src/client/raw-requests.ts";
import { Prng } from "../../src/core/prng.ts";
import { Operation } from "../../src/protocol/operations.ts";
import { movePass } from "../../src/tools/copy/move/move.ts";
import { closeAll, emptyLedger, move, open, send, untilReleased } from "../export/ledgers.ts";
import { untilScraped } from "../monitoring/scrape.ts";
import { ClusterProcesses, freePorts } from "../support/processes/cluster.ts";
import { sized, sweep } from "../support/sweeps.ts";

afterAll(closeAll);

const {
  linked,
  pending,
  balancing_debit,
  closing_debit,
  post_pending_transfer,
  void_pending_transfer,
} = TransferFlags;

/** Among the accounts 1 to 8. Many fail, or succeed only because a hold has expired. */
function randomTransfer(random: Prng, id: bigint): NewTransfer {
  const draw = (max: number) => BigInt(random.range(1, max));
  const link = random.chance(0.1) ? linked : 0;
  if (random.chance(0.3)) {
    const flags = link | (random.chance(0.5) ? post_pending_transfer : void_pending_transfer);
    return { id, pending_id: id - draw(Math.min(100, Number(id))), amount: draw(2) - 1n, flags };
  }
  const holds = random.chance(0.4);
  const flags =
    link |
    (holds ? pending : 0) |
    (random.chance(0.1) ? balancing_debit : 0) |
    (holds && random.chance(0.005) ? closing_debit : 0);
  return move(id, draw(8), draw(8), draw(50), { flags, timeout: holds ? 1 : 0 });
}

test(
  "a move survives the loss of each replica, and shows when it is unfinished",
  sweep,
  async () => {
    const random = new Prng(1);
    const source = await emptyLedger();
    await open(
      source,
      Array.from({ length: 10 }, (_, at) => ({
        id: BigInt(at + 1),
        ledger: 1,
        code: 1,
        flags: at < 3 ? AccountFlags.debits_must_not_exceed_credits : 0,
      })),
    );
    const cluster = await ClusterProcesses.format(3);
    const metrics = await freePorts(3);
    const start = (replica: number) =>
      cluster.startReplica(replica, undefined, { args: [`--metrics=${metrics[replica]}`] });
    const untilUnfinished = (value: number) =>
      Promise.all(
        metrics.map((port) =>
          untilScraped(
            port,
            (samples) =>
              samples["pacioli_copy_unfinished"] === value && samples["pacioli_ready"] === 1,
          ),
        ),
      );
    await Promise.all([0, 1, 2].map(start));
    const target = createClient({ cluster_id: 0n, replica_addresses: cluster.ports });
    onTestFinished(() => target.destroy());

    let id = 0n;
    for (let round = 0; round < sized(3, 12); round += 1) {
      const replica = round % 3;
      const killing = withSender(async (request) => {
        const reply = senderOf(target)!(request);
        if (request.operation === Operation.copyTransfers && cluster.servers[replica] !== null) {
          await new Promise((resolve) => setTimeout(resolve, random.below(3)));
          await cluster.kill(replica);
        }
        return reply;
      }, target);
      // Replica 1 misses more ops than the journal holds.
      for (let pass = 0, compareSince = 0n; pass < (replica === 1 ? 90 : 3); pass += 1) {
        await source.createTransfers(
          Array.from({ length: 30 }, () => randomTransfer(random, ++id)),
        );
        compareSince = (await movePass({ source, target: killing, compareSince })).comparedUntil;
      }
      await start(replica);
      await untilUnfinished(1);
    }

    await send(source, [move(id + 1n, 9n, 10n, 5n, { flags: pending, timeout: 2 })]);
    await movePass({ source, target, finishes: true });
    await untilUnfinished(0);
    await Promise.all([source, target].map((side) => untilReleased(side, 9n)));
    expect(new Set((await target.getChangeEvents({})).map(({ type }) => type)).size).toBe(5);
    expect(await target.queryAccounts({})).toEqual(await source.queryAccounts({}));
    expect(await target.queryTransfers({})).toEqual(await source.queryTransfers({}));
    expect(cluster.logs).toContain("moving to the cluster's checkpoint");
    await cluster.stop();
  },
);
