// @module-tag nightly
/**
 * Every process of a deployment has short-lived certificates, which are renewed on disk without a signal. No call may
 * fail, on old connections or new ones. The whole sweep runs for ten minutes, with certificates of two.
 *
 * In the sample, they last so long that no stall of the machine uses them up. Removing the first CA ends them instead,
 * and closes all their connections.
 */
import { spawn } from "node:child_process";
import { once } from "node:events";
import { mkdtempSync, readFileSync, renameSync, symlinkSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { afterAll, expect, onTestFinished, test } from "vitest";
import { createClient } from "../../src/client/index.ts";
import { replicaName } from "../../src/wire/credentials.ts";
import { Follower, now } from "../backup/backups.ts";
import { untilReady, untilScraped } from "../monitoring/scrape.ts";
import { type Authority, makeAuthority } from "../support/certificates.ts";
import { ClientProcess } from "../support/processes/client-process.ts";
import { ClusterProcesses, freePorts, until } from "../support/processes/cluster.ts";
import { ConnectorProcess, tlsArguments } from "../support/processes/connector.ts";
import { pause } from "../support/processes/fault-load.ts";
import {
  cleanUp,
  killAtCleanUp,
  mainScript,
  temporaryFolder,
} from "../support/processes/server.ts";
import { sized, sweep } from "../support/sweeps.ts";
import { Writers } from "./fault-writers.ts";

afterAll(cleanUp);

const lifetimeMs = sized(3_600_000, 120_000);
const periodMs = sized(5000, 40_000);
const durationMs = sized(0, 600_000);
const parts = ["ca", "cert", "key"] as const;
const expiry = 'pacioli_certificate_expiry_timestamp_seconds{file="tls-cert",kind="leaf"}';

/** One process's files, laid out as a Kubernetes secret. */
class Secret {
  private readonly folder = temporaryFolder();
  readonly paths = { ca: this.at("ca"), cert: this.at("cert"), key: this.at("key") };
  endSeconds = 0;

  constructor(private readonly name: string) {
    for (const part of parts) symlinkSync(join("..data", part), this.paths[part]);
  }

  /** @param inPlace - Instead of swapping the link: half a certificate, all of it, and much later the key. */
  async renew(authority: Authority, ca: string, inPlace: boolean): Promise<void> {
    const { name, paths } = this;
    // The metric tells the certificates apart by their ends.
    this.endSeconds = Math.max(this.endSeconds + 1, Math.floor((Date.now() + lifetimeMs) / 1000));
    const notAfter = new Date(this.endSeconds * 1000);
    const texts = {
      ca,
      ...(await authority.issue({ name, dns: [name], ips: ["127.0.0.1"], notAfter })),
    };
    if (inPlace) {
      writeFileSync(paths.ca, ca);
      for (const cert of [texts.cert.slice(0, 300), texts.cert]) {
        writeFileSync(paths.cert, cert);
        await pause(sized(300, 2500));
      }
      writeFileSync(paths.key, texts.key);
      return;
    }
    const version = mkdtempSync(this.at("..version"));
    for (const part of parts) writeFileSync(join(version, part), texts[part]);
    symlinkSync(version, this.at("..data_tmp"));
    renameSync(this.at("..data_tmp"), this.at("..data"));
  }

  readonly read = () =>
    Object.fromEntries(parts.map((part) => [part, readFileSync(this.paths[part])]));

  private at(name: string): string {
    return join(this.folder, name);
  }
}

test("a cluster outlives its certificates and its CA without a failed call", sweep, async () => {
  const cluster = await ClusterProcesses.format(3);
  const [first, second] = [await makeAuthority("First"), await makeAuthority("Second")];
  const servers = [0, 1, 2].map((replica) => new Secret(replicaName(replica)));
  const [ofConnector, ofBackup] = [new Secret("connector"), new Secret("backup")];
  const [ofApp, ofJobs] = [new Secret("app"), new Secret("jobs")];
  const scraped = [...servers, ofConnector, ofBackup];
  const metrics = await freePorts(scraped.length);
  /** Rounds 1 to 3 are the manual's steps to replace a CA. Jobs start at any time, so they need whole files. */
  function renew(round: number): Promise<unknown> {
    const ca = (round < 3 ? first.ca : "") + (round > 0 ? second.ca : "");
    return Promise.all(
      [...scraped, ofApp, ofJobs].map((secret, at) =>
        secret.renew(
          round < 2 ? first : second,
          ca,
          round > 0 && secret !== ofJobs && (round + at) % 2 === 0,
        ),
      ),
    );
  }
  const argsOf = (at: number) => [...tlsArguments(scraped[at]!.paths), `--metrics=${metrics[at]}`];
  const open = ({ read }: Secret) =>
    createClient({
      cluster_id: 0n,
      replica_addresses: cluster.ports.map(String),
      tls: read,
      timeoutMs: 60_000,
    });

  await renew(0);
  await Promise.all(
    servers.map((_, at) => cluster.startReplica(at, undefined, { args: argsOf(at) })),
  );
  const addresses = `--addresses=${cluster.addresses}`;
  const backup = new Follower(join(temporaryFolder(), "backup"), [addresses, ...argsOf(4)]);
  const shell = spawn(process.execPath, [
    mainScript,
    "repl",
    addresses,
    ...tlsArguments(ofApp.paths),
  ]);
  killAtCleanUp(shell);
  const shellEnded = once(shell, "close");
  let shellSaid = "";
  for (const stream of [shell.stdout, shell.stderr])
    stream.on("data", (chunk) => {
      shellSaid += chunk;
    });
  const connector = await ConnectorProcess.start(cluster.ports, ofConnector.paths, [
    `--metrics=${metrics[3]}`,
  ]);
  const official = new ClientProcess(connector.ports);
  const app = open(ofApp);
  onTestFinished(() => {
    app.destroy();
    official.close();
  });
  const writers = new Writers(app);
  await writers.prepare();
  shell.stdin.write("lookup_accounts id=10;\n");
  await until(
    () => shellSaid !== "",
    () => "the shell's first answer",
  );
  await backup.until(() => backup.log.includes("following"));

  const endMs = Date.now() + durationMs;
  let rounds = 0;
  const isOver = (): boolean => Date.now() >= endMs && rounds >= 3;
  async function renewAll(): Promise<void> {
    for (; !isOver(); rounds += 1) {
      const next = pause(periodMs);
      await renew(rounds + 1);
      for (const [at, { endSeconds }] of scraped.entries()) {
        const samples = await untilScraped(
          metrics[at]!,
          (samples) => samples[expiry] === endSeconds,
        );
        expect(samples["pacioli_reload_failed"]).toBe(0);
      }
      await next;
    }
  }
  let slowestMs = 0;
  async function call(): Promise<void> {
    while (!isOver()) {
      const startMs = performance.now();
      const job = open(ofJobs);
      await Promise.all([
        writers.call("job", 1, (transfers) => job.createTransfers(transfers)),
        writers.call("app", 2, (transfers) => app.createTransfers(transfers)),
        writers.call("official", 1, (transfers) => official.call("createTransfers", transfers)),
      ]).finally(() => job.destroy());
      slowestMs = Math.max(slowestMs, performance.now() - startMs);
      await pause(500);
    }
  }
  await Promise.all([renewAll(), call()]);

  expect(
    writers.calls.filter(({ outcome }) => outcome !== "created"),
    cluster.logs,
  ).toEqual([]);
  await renew(rounds + 1);
  await writers.verify();
  shell.stdin.end("lookup_accounts id=11;\n");
  expect(await shellEnded, shellSaid).toEqual([0, null]);
  await backup.untilRestorable(now());
  await backup.stop();
  const [samples] = await Promise.all(servers.map((_, at) => untilReady(metrics[at]!)));
  console.log(
    `${writers.calls.length} calls, a third by new clients; ${rounds} renewals; ` +
      `slowest call ${Math.round(slowestMs)} ms; last view ${samples!["pacioli_view"]}`,
  );
});
