/**
 * Real sockets and disks reach the log. Which replica blames what is decided in test/consensus/diagnosis.test.ts. Here
 * the machine may be busy, and followers may be voting already when a fault begins, so any correct diagnosis passes.
 */
import { join } from "node:path";
import { afterAll, expect, onTestFinished, test } from "vitest";
import { createClient } from "../../src/client/index.ts";
import { version } from "../../src/core/version.ts";
import { askCluster, leaderOf } from "../../src/tools/status/cluster-status.ts";
import { ClusterProcesses, until } from "../support/processes/cluster.ts";
import { cleanUp } from "../support/processes/server.ts";

afterAll(cleanUp);

test("a killed primary, a stalled disk and a frozen replica are logged, in JSON and with debug events", async () => {
  const cluster = await ClusterProcesses.start(3, {
    main: join(import.meta.dirname, "stalling-disk.mjs"),
    backend: "portable",
    args: ["--log=json", "--log-level=debug"],
  });
  const client = createClient({ cluster_id: 0n, replica_addresses: [...cluster.ports] });
  // Calls fail only when the client is closed.
  const write = () => client.createAccounts([{ id: 1n, ledger: 1, code: 1 }]).catch(() => {});
  const load = setInterval(write, 50);
  onTestFinished(() => {
    clearInterval(load);
    client.destroy();
  });
  const logs = () => cluster.logs;
  const ask = (replicas: readonly number[]) =>
    askCluster(
      replicas.map((replica) => ({ host: "127.0.0.1", port: cluster.ports[replica]! })),
      0n,
    );
  const linesOf = (replica: number) =>
    cluster.servers[replica]!.log.match(/^\{.*\}$/gm)!.map((line) => JSON.parse(line));

  await write();
  let view = -1;
  await until(async () => {
    const answers = await ask([0, 1, 2]);
    view = leaderOf(answers)?.view ?? -1;
    return view !== -1 && answers.every(({ report }) => report?.condition === "ready");
  }, logs);
  const primary = view % 3;
  const followers = [(primary + 1) % 3, (primary + 2) % 3] as const;

  await cluster.kill(primary);
  // A replica that answers now has also seen the primary's connection close.
  await until(async () => (await ask(followers)).every(({ answer }) => answer !== null), logs);
  const closedMs = Date.now();
  for (const replica of followers) {
    await cluster.untilLog(replica, new RegExp(`changing from view ${view} .*primary now`, "s"));
    await cluster.untilLog(replica, /"session: \d+ begins|moving to the cluster's/);
    expect(linesOf(replica)[0].message).toContain(`pacioli ${version}`);
    expect(cluster.servers[replica]!.log).toContain('"level":"debug","message":"view: ');
  }
  const diagnoses = followers.flatMap((replica) =>
    linesOf(replica)
      .filter((line) => /^primary_(disconnected|silent)$/.test(line.code) && line.view === view)
      .map((line) => ({ replica, line })),
  );
  expect(diagnoses, cluster.logs).not.toEqual([]);
  for (const { replica, line } of diagnoses) {
    expect(line).toMatchObject({ level: "warn", replica, op: expect.any(Number) });
    expect(line.message).toContain(`the primary, replica ${primary},`);
    if (Date.parse(line.time) > closedMs) expect(line.code).toBe("primary_disconnected");
  }

  const [faulty, witness] = followers;
  cluster.servers[faulty]!.signal("SIGUSR2");
  await cluster.untilLog(faulty, /"code":"disk_stalled"/);
  cluster.servers[faulty]!.signal("SIGSTOP");
  await cluster.untilLog(witness, new RegExp(`replica ${faulty} .*"code":"peer_silent"`));
});
