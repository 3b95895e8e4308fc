/** `--metrics` on real server processes: what they count, and what their probes say through faults. */
import { once } from "node:events";
import { statSync } from "node:fs";
import { createServer } from "node:net";
import { afterAll, expect, onTestFinished, test, vi } from "vitest";
import { metricsOption } from "../../src/cli/metrics-option.ts";
import { createClient } from "../../src/client/index.ts";
import { Prng } from "../../src/core/prng.ts";
import { makeAccount, makeTransfer } from "../reference/make.ts";
import { ClusterProcesses, freePorts, until } from "../support/processes/cluster.ts";
import { pacioliHere } from "../support/processes/command-here.ts";
import { damage } from "../support/processes/file-damage.ts";
import { cleanUp, freshDataFile, pacioli, ServerProcess } from "../support/processes/server.ts";
import { nightlyTest } from "../support/sweeps.ts";
import { ask, type Samples, scrape, startWithMetrics, untilReady, untilScraped } from "./scrape.ts";

afterAll(cleanUp);

async function connect(ports: readonly number[]) {
  const client = createClient({ cluster_id: 0n, replica_addresses: ports.map(String) });
  onTestFinished(() => client.destroy());
  await client.createAccounts([makeAccount(1n), makeAccount(2n)]);
  let id = 0n;
  /** Sends `ops` requests of three transfers each. */
  const send = async (ops: number): Promise<void> => {
    for (let count = 0; count < ops; count += 1) {
      await client.createTransfers([1, 2, 3].map(() => makeTransfer(++id, 1n, 2n, 1n)));
    }
  };
  return { client, send };
}

async function metricsPortOf(server: ServerProcess): Promise<number> {
  const find = () => /metrics at http:\S+:(\d+)\//.exec(server.log);
  await until(
    () => find() !== null || server.exit !== null,
    () => server.log,
  );
  server.assertAlive();
  return Number(find()![1]);
}

test.each(["auto", "portable"] as const)("a server counts its work (%s)", async (backend) => {
  const path = freshDataFile();
  const startSeconds = Math.floor(Date.now() / 1000);
  const server = await ServerProcess.start(path, { backend, args: ["--metrics=0"] });
  const port = await metricsPortOf(server);
  const { client, send } = await connect([server.port]);
  await send(50);
  await client.lookupAccounts([1n, 2n, 3n, 4n]);
  const samples = await untilScraped(
    port,
    (each) => each["pacioli_data_file_bytes"] === statSync(path).size,
  );
  const ops = 52; // With the register and the accounts.
  expect(samples).toMatchObject({
    'pacioli_requests_total{operation="register"}': 1,
    'pacioli_requests_total{operation="create_transfers"}': 50,
    'pacioli_events_total{operation="create_transfers"}': 150,
    'pacioli_events_total{operation="create_accounts"}': 2,
    'pacioli_events_total{operation="lookup_accounts"}': 4,
    'pacioli_request_duration_seconds_count{operation="create_transfers"}': 50,
    'pacioli_request_duration_seconds_count{operation="lookup_accounts"}': 1,
    pacioli_executed_op: samples["pacioli_head_op"],
    pacioli_commit_duration_seconds_count: samples["pacioli_head_op"],
    pacioli_journal_write_duration_seconds_count: samples["pacioli_head_op"],
    pacioli_sessions: 1,
    pacioli_ready: 1,
    pacioli_primary: 1,
    pacioli_leader_index: 0,
  });
  expect(samples["pacioli_head_op"]).toBeGreaterThanOrEqual(ops);
  // An op commits after its write, so this order holds on any machine.
  const journalSeconds = samples["pacioli_journal_write_duration_seconds_sum"]!;
  expect(journalSeconds).toBeGreaterThan(0);
  expect(samples["pacioli_commit_duration_seconds_sum"]).toBeGreaterThanOrEqual(journalSeconds);
  expect(samples["pacioli_checkpoint_age_ops"]).toBeLessThan(ops - 10);
  expect(samples["pacioli_checkpoint_timestamp_seconds"]).toBeGreaterThanOrEqual(startSeconds);
  expect(samples["pacioli_checkpoint_timestamp_seconds"]).toBeLessThan(Date.now() / 1000 + 1);
  expect(samples['pacioli_io_operations_total{kind="write"}']).toBeGreaterThanOrEqual(ops);
  expect(samples["pacioli_io_system_calls_total"]).toBeGreaterThanOrEqual(ops);
  await server.stop();
});

test("it answers while it waits for the data file's lock, and stops cleanly", async () => {
  const path = freshDataFile();
  onTestFinished(() => void vi.unstubAllEnvs());
  vi.stubEnv("PACIOLI_NO_ADDON", "1");
  vi.stubEnv("PATH", "/nowhere");
  vi.stubEnv("PACIOLI_TEST_PLACE", "one/1/pid:[1]");
  await (await ServerProcess.start(path)).kill();
  vi.stubEnv("PACIOLI_TEST_PLACE", "two/1/pid:[1]");
  const waiting = ServerProcess.spawn(path, { args: ["--metrics=0"] });
  const port = await metricsPortOf(waiting);
  expect(await ask(port, "/livez")).toEqual({ status: 200, text: "ok\n" });
  expect(await ask(port, "/readyz")).toEqual({
    status: 503,
    text: "opening: this replica is opening its data file and replaying its journal, or warming up\n",
  });
  expect(waiting.log).toContain("has left a lock");
  await waiting.stop();
});

/** The counters and histogram series of `before` that are lower or absent in `after`. */
function fallen(before: Samples, after: Samples): string[] {
  const counters = Object.keys(before).filter((name) =>
    /^\w+_(total|bucket|sum|count)\b/.test(name),
  );
  return counters.filter((name) => !(after[name]! >= before[name]!));
}

nightlyTest(
  "a cluster through its first start, a state sync, damage and a rolling restart",
  async () => {
    const cluster = await ClusterProcesses.format(3);
    const ports = await freePorts(3);
    const start = (replica: number) => startWithMetrics(cluster, replica, ports[replica]!);

    await start(0);
    expect((await ask(ports[0]!, "/livez")).status).toBe(200);
    expect(await ask(ports[0]!, "/readyz")).toEqual({
      status: 503,
      text: "no_quorum: this replica reaches too few replicas for a quorum\n",
    });
    // Readiness needs no client.
    await Promise.all([start(1), start(2)]);
    for (const samples of await Promise.all(ports.map(untilReady))) {
      expect(samples["pacioli_view_changes_total"]).toBeGreaterThan(0);
      expect(samples["pacioli_leader_index"]).toBe(samples["pacioli_view"]! % 3);
    }
    const { send } = await connect(cluster.ports);
    await send(5);

    // Replica 2 misses more than its journal holds. A paused process would find the ops in its sockets instead.
    await cluster.kill(2);
    await send(150);
    const { pacioli_executed_op: reached } = await scrape(ports[0]!);
    await untilScraped(
      ports[0]!,
      (samples) =>
        samples['pacioli_peer_reachable{peer="2"}'] === 0 && samples["pacioli_ready"] === 1,
    );
    const signalPeers = (name: NodeJS.Signals): void => {
      for (const peer of cluster.servers.slice(0, 2)) {
        peer!.assertAlive();
        peer!.signal(name);
      }
    };
    signalPeers("SIGSTOP");
    await start(2);
    let last = await scrape(ports[2]!);
    expect(last["pacioli_reopenings_total"]).toBe(0);
    const opened = last;
    signalPeers("SIGCONT");
    await untilScraped(ports[2]!, (samples) => {
      expect(fallen(last, samples)).toEqual([]);
      last = samples;
      return samples["pacioli_ready"] === 1 && samples["pacioli_executed_op"]! >= reached!;
    });
    expect(last["pacioli_reopenings_total"]).toBeGreaterThan(0);
    expect(last["pacioli_blocks_synced_total"]).toBeGreaterThan(0);
    expect(last["pacioli_blocks_damaged_total"]).toBe(0);
    // The connections that the first server closed at its end are still counted.
    const shutdowns = 'pacioli_connections_closed_total{cause="shutdown"}';
    expect(last[shutdowns]).toBeGreaterThan(opened[shutdowns]!);
    await untilScraped(ports[0]!, (samples) => samples['pacioli_peer_lag_ops{peer="2"}'] === 0);

    // One replica at a time, each waiting for readiness alone, in an idle cluster. The first has damaged blocks.
    for (const replica of [0, 1]) {
      await cluster.servers[replica]!.stop();
      const random = new Prng(1);
      while (replica === 0 && (await damage(cluster.files[0]!, "blocks", random)) === null);
      await start(replica);
      await untilReady(ports[replica]!);
    }
    const repaired = await untilScraped(
      ports[0]!,
      (samples) =>
        samples["pacioli_blocks_repaired_total"]! > 0 && !samples["pacioli_blocks_unrepaired"],
    );
    expect(repaired["pacioli_blocks_damaged_total"]).toBe(
      repaired["pacioli_blocks_repaired_total"],
    );
    expect(repaired["pacioli_blocks_synced_total"]).toBe(0);
    await cluster.stop();
  },
);

test("the option takes one address, and a bare host gets its own default port", () => {
  const parse = (text: string) => metricsOption.parse(text, "metrics");
  expect(parse("9400")).toEqual({ host: "127.0.0.1", port: 9400 });
  expect(parse("0.0.0.0")).toEqual({ host: "0.0.0.0", port: 9301 });
  expect(parse("[::1]")).toEqual({ host: "::1", port: 9301 });
  expect(parse("[::1]:3001")).toEqual({ host: "::1", port: 3001 });
  expect(() => parse("9301,9302")).toThrow("--metrics takes one address");
  expect(() => parse("http://a:9301")).toThrow("--metrics: write 'http://a:9301' without");
});

test("a port that cannot be used stops the start with one sentence", async () => {
  const [port, own] = await freePorts(2);
  const taken = createServer();
  await once(taken.listen(port, "127.0.0.1"), "listening");
  onTestFinished(() => void taken.close());
  const start = (metrics: number) =>
    pacioli(["start", `--addresses=${own}`, `--metrics=${metrics}`, "none.pacioli"]);
  expect(start(port!)).toMatchObject({
    status: 1,
    stderr: `pacioli: --metrics: cannot listen on 127.0.0.1:${port} (EADDRINUSE); choose a free port at an address of this machine.\n`,
  });
  expect(start(own!).stderr).toContain("is also the address of a replica");
  // The listener does not keep a process alive whose data file is missing.
  expect(start(0)).toMatchObject({ status: 1, stderr: expect.stringContaining("none.pacioli") });
  const overlap = ["development", "--replicas=3", `--port=${own}`, `--metrics=${own! + 2}`];
  expect((await pacioliHere(overlap)).stderr).toContain("--metrics needs 3 consecutive ports");
});
