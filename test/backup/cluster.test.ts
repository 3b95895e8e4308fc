/**
 * A backup follows three replicas through failovers and its own crash. Then all data files are lost.
 * PACIOLI_RESTORES=N restores N random moments.
 */
import { execFile } from "node:child_process";
import { existsSync, readFileSync, renameSync, rmSync, writeFileSync } from "node:fs";
import { dirname, join } from "node:path";
import { promisify } from "node:util";
import { afterAll, beforeAll, expect, test } from "vitest";
import { createClient } from "../../src/client/index.ts";
import { makeTransfer } from "../reference/make.ts";
import { freePorts } from "../support/ports.ts";
import { ClusterProcesses } from "../support/processes/cluster.ts";
import { pacioliHere } from "../support/processes/command-here.ts";
import { assertIntact } from "../support/processes/file-damage.ts";
import { cleanUp, ServerProcess, temporaryFolder } from "../support/processes/server.ts";
import { sized, sweep } from "../support/sweeps.ts";
import { expectRestores, Follower, filesOf, now, statusOf } from "./backups.ts";
import { Written } from "./written.ts";

const restores = Number(process.env["PACIOLI_RESTORES"] ?? sized(4, 12));
const written = new Written(23);
const folder = join(temporaryFolder(), "backup");
const clients: ReturnType<typeof createClient>[] = [];
let cluster: ClusterProcesses;
let stoppedAt = 0n;

function connect() {
  clients.push(createClient({ cluster_id: 0n, replica_addresses: cluster.ports.map(String) }));
  return clients.at(-1)!;
}

beforeAll(async () => {
  // A replica that restarts spools from its start, so no timing of this test can leave a gap.
  cluster = await ClusterProcesses.start(3, { args: ["--backup-spool=32MiB"] });
  const follow = () =>
    new Follower(folder, [
      `--addresses=${cluster.addresses}`,
      "--interval=50ms",
      "--base-every=1s",
    ]);
  const client = connect();
  let follower = follow();
  await follower.untilRestorable(now());
  await written.open(client);
  await written.write(client, 70);
  await written.write(client, 1, 8189);
  for (const replica of sized([0], [1, 0, 2])) {
    await cluster.kill(replica);
    await written.write(client, 25);
    await follower.untilRestorable(now());
    await cluster.startReplica(replica);
    await cluster.untilCaughtUp(replica);
  }
  follower.child.kill("SIGKILL");
  await follower.ended;
  // More ops than a journal holds.
  await written.write(client, 80);
  follower = follow();
  await written.write(client, 30);
  stoppedAt = now() + 1_000_000n;
  await follower.untilRestorable(stoppedAt);
  await follower.stop();
  await cluster.stop();
});

afterAll(async () => {
  for (const client of clients) client.destroy();
  await cleanUp();
});

test("the backup covers everything, and replays to the cluster's checkpoints", async () => {
  const verified = await statusOf(folder, "verify");
  expect(verified).toMatchObject({
    status: 0,
    gaps: 0,
    problems: [],
    ranges: [{ first: { op: 0 } }],
  });
  expect(verified.opsReplayed).toBeGreaterThan(written.batches.length);
  // The cluster was idle at the end.
  expect(BigInt(verified.latest.timestamp)).toBeGreaterThan(written.batches.at(-1)!.time);
  expect(filesOf(folder, "bases").length).toBeGreaterThan(1);
});

test("restores at random moments match the model", sweep, async () => {
  for (let count = 0; count < restores; count += 1) {
    await expectRestores(folder, written, written.randomMoment());
  }
  await expectRestores(folder, written, stoppedAt);
});

test("all files are restored to a moment, and nothing of the old cluster continues", async () => {
  const { files, addresses } = cluster;
  const moment = written.batches[120]!.time + 1n;
  const restore = (replica: number, ...args: string[]) =>
    pacioliHere(["restore", `--from=${folder}`, `--replica=${replica}`, ...args, files[replica]!]);

  expect((await restore(0, "--until=2001-01-01T00:00Z", "--dry-run")).stderr).toMatch(
    /before the ledger's first op/,
  );
  const dry = await restore(0, `--until=${moment}`, "--dry-run");
  expect(dry.stdout, dry.stderr).toMatch(/^would restore .*replica 0 of 3/);
  const later = `${files[0]}.later-transfers.csv`;
  expect(existsSync(later)).toBe(false);
  const old = join(dirname(files[2]!), "old");
  renameSync(files[2]!, old);
  for (const file of files) rmSync(file, { force: true });

  const first = await restore(0, `--until=${moment}`);
  const op = /with --until=(\d+)/.exec(first.stdout)?.[1];
  expect(dry.stdout, first.stderr).toContain(`(op ${op})`);
  const rows = readFileSync(later, "utf8").split(/\r?\n/).slice(1);
  const ids = rows.map((row) => row.split(",")[2]).filter((id) => /^\d+$/.test(id ?? ""));
  expect(ids.join()).toBe(written.idsBetween(moment, stoppedAt).join());
  for (const replica of [1, 2]) {
    expect((await restore(replica, `--until=${op}`, "--later-transfers=none")).stderr).toBe("");
  }
  await assertIntact(files);

  await Promise.all([0, 1].map((replica) => cluster.startReplica(replica)));
  const stranger = ServerProcess.spawn(old, { addresses });
  expect((await stranger.untilEnded()).code).toBe(1);
  expect(stranger.log).toMatch(
    /the other replicas were restored, and this data file is from before/,
  );
  await cluster.startReplica(2);

  await expect(clients[0]!.lookupAccounts([1n])).rejects.toThrow(/evicted/);
  const client = connect();
  await written.expectAt(client, moment);

  const resubmit = (file: string) =>
    promisify(execFile)(process.execPath, [
      "examples/resubmit.mjs",
      `--addresses=${addresses}`,
      file,
    ]);
  const header = readFileSync(later, "utf8").split(/\r?\n/)[0]!;
  const cells = rows.find((row) => row.split(",")[2] === ids[0])!.split(",");
  cells[header.split(",").indexOf("credit_account_id")] = "987654321";
  cells[2] = "987654322";
  writeFileSync(`${later}.edited`, [header, ...rows, cells.join(",")].join("\n"));
  await expect(resubmit(`${later}.edited`)).rejects.toThrow(/create these accounts: 987654321\./);
  await written.expectAt(client, moment);

  // Twice, because the same ids make that harmless.
  for (const _ of [1, 2]) {
    const { stdout } = await resubmit(later);
    expect(stdout).toBe(`${ids.length} transfers are in the ledger\n`);
  }
  await written.expectAt(client, stoppedAt);

  const continued = await pacioliHere(["backup", `--addresses=${addresses}`, folder]);
  expect(continued.stderr).toMatch(/cannot continue the backup in .* has another history/);
  expect(await statusOf(folder)).toMatchObject({ status: 0, gaps: 0 });

  // Across checkpoints, which the replicas compare, and without one of them.
  await cluster.kill(0);
  for (let id = 1n; id <= 65n; id += 1n)
    await client.createTransfers([makeTransfer(10n ** 9n + id, 1n, 2n, 1n)]);
  const [port] = await freePorts(1);
  const again = join(temporaryFolder(), "again");
  const follower = new Follower(again, [
    `--addresses=${addresses}`,
    "--interval=50ms",
    `--metrics=${port}`,
  ]);
  const time = now();
  await follower.untilRestorable(time);
  await follower.until(async () => {
    const metrics = await (await fetch(`http://127.0.0.1:${port}/metrics`)).text();
    return (
      Number(/^pacioli_backup_restorable_timestamp_seconds (.*)/m.exec(metrics)![1]) >=
      Number(time / 1_000_000n) / 1000
    );
  });
  await follower.stop();
  await cluster.stop();
  expect(await statusOf(again, "verify")).toMatchObject({ status: 0, problems: [] });
});
