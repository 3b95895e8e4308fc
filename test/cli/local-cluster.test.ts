/** `development --replicas`: several replicas with one command, one log, and one Ctrl-C. */
import { type ChildProcess, spawn, spawnSync } from "node:child_process";
import { closeSync, openSync, readdirSync, readSync, rmSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { type Client, createClient } from "tigerbeetle-node";
import { afterAll, afterEach, expect, test } from "vitest";
import { superblockLayout } from "../../src/wal/superblock-layout.ts";
import { ask } from "../monitoring/scrape.ts";
import { makeAccount } from "../reference/make.ts";
import { freePortsInARow } from "../support/ports.ts";
import { until } from "../support/processes/cluster.ts";
import { pacioliHere } from "../support/processes/command-here.ts";
import { cleanUp, format, mainScript, temporaryFolder } from "../support/processes/server.ts";
import { nightlyTest } from "../support/sweeps.ts";

const runs: Run[] = [];
/** A replica that was started by hand. */
let started: ChildProcess | null = null;
afterEach(async () => {
  // What a failed test left running.
  started?.kill("SIGKILL");
  started = null;
  for (const run of runs.splice(0)) {
    run.child.kill("SIGTERM");
    await run.ended;
  }
});
afterAll(cleanUp);

/** `development` for a cluster, with everything that it says. */
class Run {
  out = "";
  error = "";
  code: number | null = null;
  readonly child: ChildProcess;
  /** When its streams have closed, which its replicas hold as well. */
  readonly ended: Promise<void>;

  constructor(
    readonly replicas: number,
    readonly directory: string,
    readonly port: number,
    options: readonly string[] = [],
  ) {
    const place = [`--port=${port}`, `--directory=${directory}`];
    const args = [mainScript, "development", `--replicas=${replicas}`, ...place, ...options];
    this.child = spawn(process.execPath, args, { stdio: ["ignore", "pipe", "pipe"] });
    this.child.stdout!.on("data", (chunk: Buffer) => {
      this.out += chunk.toString();
    });
    this.child.stderr!.on("data", (chunk: Buffer) => {
      this.error += chunk.toString();
    });
    this.ended = new Promise((resolve) =>
      this.child.on("close", (code) => {
        this.code = code;
        resolve();
      }),
    );
    runs.push(this);
  }

  until(holds: () => boolean, what: string): Promise<void> {
    return until(holds, () => `${what}; it said:\n${this.out}${this.error}`);
  }

  serving(): Promise<void> {
    return this.until(() => this.out.includes("Stop it with Ctrl-C"), "the cluster to serve");
  }

  get addresses(): string {
    return Array.from({ length: this.replicas }, (_, replica) => this.port + replica).join();
  }

  /** Of the whole cluster: the primary answers those that are connected to it. */
  client(): Client {
    return createClient({ cluster_id: 0n, replica_addresses: [this.addresses] });
  }

  /** The process of a replica: who holds its data file. */
  async processOf(replica: number): Promise<number> {
    const { stderr } = await pacioliHere(["inspect", join(this.directory, `${replica}.pacioli`)]);
    const match = /is in use by process (\d+)/.exec(stderr);
    if (match === null) throw new Error(`replica ${replica} does not run: ${stderr}`);
    return Number(match[1]);
  }
}

/** @param directory - Without one, data files are there already. */
async function launch(replicas: number, directory = formatted(replicas)): Promise<Run> {
  return new Run(replicas, directory, await freePortsInARow(replicas));
}

function formatted(replicaCount: number): string {
  const folder = temporaryFolder();
  for (let replica = 0; replica < replicaCount; replica += 1) {
    format(join(folder, `${replica}.pacioli`), { replica, replicaCount });
  }
  return folder;
}

test("three replicas serve, say who says what, and stop with one signal", async () => {
  const first = await freePortsInARow(6);
  const run = new Run(3, join(temporaryFolder(), "made", "here"), first, [
    `--metrics=${first + 3}`,
  ]);
  await run.serving();
  for (let replica = 0; replica < 3; replica += 1) {
    const { text } = await ask(first + 3 + replica, "/metrics");
    expect(text).toContain(`pacioli_replica_info{replica="${replica}"`);
    const port = run.port + replica;
    expect(run.error).toContain(`formatted '${join(run.directory, `${replica}.pacioli`)}'`);
    expect(run.out).toMatch(
      new RegExp(`^${replica} \\| listening on 127\\.0\\.0\\.1:${port}$`, "m"),
    );
    expect(run.error).toMatch(new RegExp(`^${replica} \\| .* info +I/O backend`, "m"));
  }
  expect(run.out).toContain(`node examples/first-transfer.mjs ${run.addresses}\n`);
  const client = run.client();
  await client.createAccounts([makeAccount(1n)]);
  client.destroy();
  run.child.kill("SIGINT");
  // As npm passes the terminal's Ctrl-C on a second time.
  run.child.kill("SIGINT");
  await run.ended;
  expect(run.code, run.error).toBe(0);
  expect(run.error.match(/^\d \| .* info +stopping$/gm)).toHaveLength(3);
  for (let replica = 0; replica < 3; replica += 1) {
    const path = join(run.directory, `${replica}.pacioli`);
    expect((await pacioliHere(["inspect", path])).status).toBe(0);
  }

  const again = new Run(3, run.directory, await freePortsInARow(3));
  await again.serving();
  expect(again.error).not.toContain("formatted");
  const second = again.client();
  expect(await second.lookupAccounts([1n])).toHaveLength(1);
  second.destroy();
  again.child.kill("SIGTERM");
  await again.ended;
  expect(again.code, again.error).toBe(0);
});

nightlyTest("the others go on without one that was killed, and stop as well", async () => {
  const run = await launch(3);
  await run.serving();
  process.kill(await run.processOf(1), "SIGKILL");
  await run.until(
    () => /^replica 1 has exited \(SIGKILL\)/m.test(run.error),
    "the end of replica 1",
  );
  // What is said starts it again, as it stands.
  const [, folder] = /in another terminal in '(.*)':$/m.exec(run.error)!;
  const [, restart] = /^ {2}(npm run --silent pacioli -- start .*)$/m.exec(run.error)!;
  const replica = spawn("sh", ["-c", `exec ${restart!}`], {
    cwd: folder!,
    stdio: ["ignore", "pipe", "ignore"],
  });
  started = replica;
  const ended = new Promise((resolve) => replica.on("close", resolve));
  let said = "";
  replica.stdout.on("data", (chunk: Buffer) => {
    said += chunk.toString();
  });
  await run.until(() => said.includes(`listening on 127.0.0.1:${run.port + 1}`), "its restart");
  const client = run.client();
  await client.createAccounts([makeAccount(1n)]);
  client.destroy();
  // One that was stopped has ended, and nothing more is said of it.
  process.kill(await run.processOf(2), "SIGTERM");
  await run.until(() => /^replica 2 has exited; to start it again/m.test(run.error), "its end");
  replica.kill("SIGTERM");
  await ended;
  run.child.kill("SIGTERM");
  await run.ended;
  expect(run.code, run.error).toBe(0);
});

test("replicas do not stay behind when the command is killed", async () => {
  const run = await launch(2);
  await run.serving();
  run.child.kill("SIGKILL");
  await run.ended;
  // What they say of it nobody hears.
  for (const file of ["0.pacioli", "1.pacioli"]) {
    const path = join(run.directory, file);
    await until(
      async () => (await pacioliHere(["inspect", path])).status === 0,
      () => `the end of ${file}'s replica`,
    );
  }
});

test("a replica that cannot start ends the others, and is named", async () => {
  const first = await launch(2);
  await first.serving();
  // The same ports, with data files of its own, which exist: otherwise it would not come so far.
  const second = new Run(2, formatted(2), first.port);
  await second.ended;
  expect(second.code).toBe(1);
  expect(second.error).toMatch(/^\d \| pacioli: cannot listen on 127\.0\.0\.1:\d+ \(EADDRINUSE\)/m);
  expect(second.error).toMatch(
    /^pacioli: replica \d did not start \(exit code 1\); see its output above\.$/m,
  );
  first.child.kill("SIGTERM");
  await first.ended;
  expect(first.code, first.error).toBe(0);
});

test("a data file that is missing is not made anew beside the others, but recovered", async () => {
  const run = await launch(2);
  await run.serving();
  const client = run.client();
  await client.createAccounts([makeAccount(1n)]);
  client.destroy();
  run.child.kill("SIGTERM");
  await run.ended;
  rmSync(join(run.directory, "1.pacioli"));
  const refused = new Run(2, run.directory, run.port);
  await refused.ended;
  expect(refused.code).toBe(1);
  expect(refused.error).toMatch(
    /^pacioli: '.*1\.pacioli' is missing, but other files of its cluster exist and hold its data; /m,
  );
  // What is said brings it back, as it stands.
  const [, folder] = / to recover it, run in '(.*)':$/m.exec(refused.error)!;
  const [, recover] = /^ {2}(npm run --silent pacioli -- recover .*)$/m.exec(refused.error)!;
  const made = spawnSync("sh", ["-c", recover!], { cwd: folder!, encoding: "utf8" });
  expect(made).toMatchObject({ status: 0, stderr: "" });
  const again = new Run(2, run.directory, run.port);
  await again.serving();
  const second = again.client();
  expect(await second.lookupAccounts([1n])).toHaveLength(1);
  second.destroy();
  again.child.kill("SIGTERM");
  await again.ended;
  expect(again.code, again.error).toBe(0);
});

test("nobody is told to recover what the others may not have", async () => {
  const folder = temporaryFolder();
  writeFileSync(join(folder, "2.pacioli"), "");
  const result = await pacioliHere(["development", "--replicas=3", `--directory=${folder}`]);
  expect(result.status).toBe(1);
  expect(result.stderr).toContain("2 of the 3 data files");
  expect(result.stderr).not.toContain("recover");
  expect(readdirSync(folder)).toEqual(["2.pacioli"]);
});

test("new and recovered files remember --level-max", async () => {
  const run = new Run(2, temporaryFolder(), await freePortsInARow(2), ["--level-max=8"]);
  const postponed = (): number => run.error.split("stays at format level 8").length - 1;
  await until(
    () => postponed() === 2,
    () => run.error,
  );
  run.child.kill("SIGTERM");
  await run.ended;
  const recovered = join(run.directory, "recovered.pacioli");
  const identity = ["--cluster=0", "--replica=1", "--replica-count=2", "--development"];
  await pacioliHere(["recover", ...identity, "--level-max=8", recovered]);
  for (const file of [join(run.directory, "0.pacioli"), recovered]) {
    const descriptor = openSync(file, "r");
    const superblock = new Uint32Array(256);
    readSync(descriptor, superblock);
    closeSync(descriptor);
    expect(superblock[superblockLayout.word.levelMax]).toBe(8);
  }
});
