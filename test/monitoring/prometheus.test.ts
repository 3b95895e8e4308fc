/**
 * A real Prometheus scrapes real replicas and a backup with the shipped configuration and rules. Only addresses and durations are
 * replaced. The test then breaks one thing after another, and waits for each alert to reach a stand-in Alertmanager.
 */
import { spawn } from "node:child_process";
import { once } from "node:events";
import { writeFileSync } from "node:fs";
import { createServer } from "node:http";
import { join } from "node:path";
import { json } from "node:stream/consumers";
import { afterAll, expect, onTestFinished, test, vi } from "vitest";
import { createClient } from "../../src/client/index.ts";
import { serveHttp } from "../gateway/command.ts";
import { makeAccount, makeTransfer } from "../reference/make.ts";
import { endOf } from "../support/children.ts";
import { ClusterProcesses, freePorts, until } from "../support/processes/cluster.ts";
import {
  cleanUp,
  killAtCleanUp,
  mainScript,
  temporaryFolder,
} from "../support/processes/server.ts";
import { dashboardQueries, deployText, prometheusEnv, promtool, rulesText } from "./files.ts";
import { ask, startWithMetrics } from "./scrape.ts";

afterAll(cleanUp);

const host = "127.0.0.1";

interface Alert {
  readonly labels: Record<string, string>;
  readonly annotations: Record<string, string>;
  /** In the past if the alert is resolved. */
  readonly endsAt: string;
}

/** Collects the firing alerts that Prometheus sends. */
async function startAlertmanager(port: number): Promise<Alert[]> {
  const alerts: Alert[] = [];
  const server = createServer((request, response) => {
    json(request).then(
      (sent) => {
        alerts.push(...(sent as Alert[]).filter(({ endsAt }) => Date.parse(endsAt) > Date.now()));
        response.end();
      },
      () => response.destroy(),
    );
  });
  await once(server.listen(port, host), "listening");
  onTestFinished(() => server.close().closeAllConnections());
  return alerts;
}

/** Throws unless every address is one of these ports, so that Prometheus connects to nothing else. */
function localConfig(targets: number[], alertmanager: number): string {
  const config = deployText("prometheus.yml")
    .replace(/10\.0\.0\.(\d):9301/g, (_, machine) => `${host}:${targets[Number(machine) - 1]}`)
    .replace("10.0.0.1:9302", `${host}:${targets[4]}`)
    .replace(":9093", `:${alertmanager}`)
    .replaceAll(": 15s", ": 500ms");
  const ports = [...config.matchAll(/"([^"]+)"/g)].map((match) => match[1]);
  expect(ports).toEqual([alertmanager, ...targets].map((each) => `${host}:${each}`));
  return config;
}

test("the configuration has three replicas, a backup, a gateway and an Alertmanager", () => {
  expect(localConfig([1, 2, 3, 4, 5], 6)).toContain("- alerts.yml");
});

/** @param targets - The ports of the three replicas, the backup and the gateway. Returns a function that reads its log. */
function startPrometheus(port: number, targets: number[], alertmanager: number): () => string {
  const folder = temporaryFolder();
  writeFileSync(join(folder, "prometheus.yml"), localConfig(targets, alertmanager));
  const rules = rulesText
    .replace(/for: \w+/g, "for: 500ms")
    .replace("offset 1m", "offset 1s")
    .replace("> 900", "> 2");
  writeFileSync(join(folder, "alerts.yml"), rules);
  const args = [
    "--config.file=prometheus.yml",
    "--storage.tsdb.path=data",
    "--rules.alert.resend-delay=1s",
  ];
  const child = spawn("prometheus", [...args, `--web.listen-address=${host}:${port}`], {
    cwd: folder,
    env: prometheusEnv,
    stdio: ["ignore", "ignore", "pipe"],
  });
  killAtCleanUp(child);
  let log = "";
  child.stderr.on("data", (chunk) => {
    log += chunk;
  });
  return () => {
    if (endOf(child) !== null) throw new Error(`Prometheus has ended:\n${log}`);
    return log;
  };
}

async function query(port: number, expression: string): Promise<unknown[]> {
  const { status, text } = await ask(port, `/api/v1/query?query=${encodeURIComponent(expression)}`);
  expect(status, `${expression}: ${text}`).toBe(200);
  return (JSON.parse(text) as { data: { result: unknown[] } }).data.result;
}

test("a real Prometheus scrapes a cluster, and its alerts fire", async () => {
  promtool(["--version"]);
  const [port, alertmanager, ...targets] = (await freePorts(7)) as [number, number, ...number[]];
  const alerts = await startAlertmanager(alertmanager);
  const log = startPrometheus(port, targets, alertmanager);

  // Replica 2 runs on a machine whose disk fills up and whose clock jumps once the file `broken` exists.
  const cluster = await ClusterProcesses.format(3);
  const broken = join(temporaryFolder(), "broken");
  onTestFinished(() => void vi.unstubAllEnvs());
  const smallDisk = `--require ${join(import.meta.dirname, "small-disk.cjs")}`;
  vi.stubEnv("NODE_OPTIONS", smallDisk);
  await Promise.all([0, 1].map((replica) => startWithMetrics(cluster, replica, targets[replica]!)));
  const laterClock = `--require ${join(import.meta.dirname, "..", "support", "processes", "later-clock.cjs")}`;
  vi.stubEnv("NODE_OPTIONS", `${smallDisk} ${laterClock}`);
  vi.stubEnv("PACIOLI_NO_ADDON", "1");
  vi.stubEnv("JUMP_MS", "5000");
  vi.stubEnv("JUMP_FILE", broken);
  vi.stubEnv("FULL_FILE", broken);
  await startWithMetrics(cluster, 2, targets[2]!);

  /** Makes a problem, and resolves with the summaries once its alerts have arrived. */
  async function provoke(expected: Record<string, string>[], cause: () => unknown) {
    alerts.length = 0;
    await cause();
    const find = (labels: Record<string, string>): Alert | undefined =>
      alerts.find((alert) => Object.entries(labels).every(([k, v]) => alert.labels[k] === v));
    await until(
      () => log() !== "" && expected.every(find),
      () => `${JSON.stringify(expected)} among ${JSON.stringify(alerts)}\n${log()}`,
    );
    for (const labels of expected)
      expect(find(labels)!.annotations["action"]).toMatch(/^[A-Z].+\.$/);
    return expected.map((labels) => find(labels)!.annotations["summary"]);
  }
  const instance = `${host}:${targets[2]}`;

  expect(await provoke([{ alertname: "PacioliBackupMissing" }], () => {})).toEqual([
    "No backup of cluster main is known.",
  ]);
  const follow = ["--follow", "--interval=200ms", `--metrics=${targets[3]}`, temporaryFolder()];
  vi.unstubAllEnvs();
  const command = [mainScript, "backup", `--addresses=${cluster.addresses}`, ...follow];
  const backup = spawn(process.execPath, command, { stdio: "ignore" });
  killAtCleanUp(backup);
  await serveHttp([
    "gateway",
    `--addresses=${cluster.addresses}`,
    "--listen=0",
    `--metrics=${targets[4]}`,
  ]);

  // A cluster that works: every panel has data, and no alert is left. Slow disks are the test machine's.
  const client = createClient({ cluster_id: 0n, replica_addresses: cluster.ports.map(String) });
  onTestFinished(() => client.destroy());
  await client.createAccounts([makeAccount(1n), makeAccount(2n)]);
  let transfers = 0n;
  const work = async (): Promise<void> => {
    transfers += 1n;
    await client.createTransfers([makeTransfer(transfers, 1n, 2n, 1n)]);
    await client.lookupTransfers([1n]);
  };
  const onlyProblems = /condition!="ready"|^1 - up/;
  const filled = (expression: string): string =>
    expression.replaceAll("$cluster", "main").replaceAll("$__rate_interval", "1m");
  let empty = dashboardQueries.filter((each) => !onlyProblems.test(each)).map(filled);
  await until(
    async () => {
      await work();
      const results = await Promise.all(empty.map((expression) => query(port, expression)));
      empty = empty.filter((_, index) => results[index]!.length === 0);
      return empty.length === 0;
    },
    () => `data for ${empty.join("\n")}`,
  );
  // The restorable time advances without ops, and replicas learn it.
  const later = `pacioli_backup_restorable_timestamp_seconds{job="pacioli"} > ${Date.now() / 1000}`;
  await until(
    async () => (await query(port, later)).length > 0,
    () => later,
  );
  let left: unknown[] = [];
  await until(
    async () => {
      const ofBusyMachines = "PacioliSlowDisk|PacioliReplicaSlow|PacioliFrequentViewChanges";
      left = await query(port, `ALERTS{alertname!~"${ofBusyMachines}"}`);
      return left.length === 0;
    },
    () => `the end of ${JSON.stringify(left)}`,
  );
  for (const target of targets) {
    expect(promtool(["check", "metrics"], (await ask(target, "/metrics")).text)).toBe("");
  }

  const disk = { alertname: "PacioliDiskAlmostFull", instance };
  const clock = {
    alertname: "PacioliClockDifference",
    instance: `${host}:${targets[0]}`,
    peer: "2",
  };
  const noBackup = [{ alertname: "PacioliBackupOld" }, { alertname: "PacioliBackupDown" }];
  const summaries = await provoke([disk, clock, ...noBackup], () => {
    writeFileSync(broken, "");
    backup.kill("SIGKILL");
  });
  expect(summaries).toEqual([
    `Replica ${instance} has 5GiB of disk space left.`,
    expect.stringMatching(/and replica 2 differ by \d.*s\.$/),
    expect.stringMatching(/^The backup of cluster main ends \d.*s ago\.$/),
    `The backup process at ${host}:${targets[3]} does not answer.`,
  ]);

  // Replica 2 comes back at another address, with wrong addresses for its peers.
  await cluster.kill(2);
  await startWithMetrics(cluster, 2, targets[2]!, (await freePorts(3)).join());
  await provoke(
    [
      { alertname: "PacioliReplicaLagging", instance },
      { alertname: "PacioliReplicaNotReady", instance },
      { alertname: "PacioliPeerUnreachable", peer: "2" },
    ],
    work,
  );

  const lost = { alertname: "PacioliReplicaDown", instance: `${host}:${targets[0]}` };
  await provoke([{ alertname: "PacioliNoPrimary", cluster: "main" }, lost], () => cluster.kill(0));
  for (const expression of dashboardQueries.filter((each) => onlyProblems.test(each))) {
    expect(await query(port, filled(expression)), expression).not.toEqual([]);
  }
});
