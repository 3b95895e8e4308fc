/** Short runs of `npm run soak` (test/soak/): it passes, finds planted bugs, and leaves nothing behind. */
import { spawn, spawnSync } from "node:child_process";
import { once } from "node:events";
import { existsSync, readdirSync, readFileSync } from "node:fs";
import { join } from "node:path";
import { afterAll, describe, expect, test } from "vitest";
import { projectRoot } from "../../src/service/project-root.ts";
import { nextOutput } from "../support/children.ts";
import { until } from "../support/processes/cluster.ts";
import { cleanUp, killAtCleanUp, temporaryFolder } from "../support/processes/server.ts";
import { isNightly, nightlyTest, releaseTest } from "../support/sweeps.ts";
import { casesWith, needs } from "../support/systems.ts";

afterAll(cleanUp);

/** Without one, the soak draws its own. */
const seed = isNightly ? [] : ["--seed=1"];

function soak(...args: string[]) {
  const folder = temporaryFolder();
  const script = join(projectRoot, "scripts", "soak.mjs");
  const child = spawn(process.execPath, [script, ...seed, ...args], {
    env: { ...process.env, TMPDIR: folder },
  });
  killAtCleanUp(child);
  let output = "";
  for (const stream of [child.stdout, child.stderr]) {
    stream.on("data", (chunk) => {
      output += chunk;
    });
  }
  const files = (): string[] => readdirSync(folder, { recursive: true, encoding: "utf8" });
  const ended = once(child, "close").then(([code]) => ({ code, output, files: files() }));
  return { child, folder, ended };
}

async function expectToPass(...args: string[]): Promise<void> {
  const { code, output, files } = await soak(...args).ended;
  expect(code, output).toBe(0);
  expect(output).toMatch(/the backup restores to the state of the model/);
  expect(files).toEqual([]);
}

test("three replicas pass every kind of fault", () => expectToPass("--minutes=0", "--replicas=3"));

// With TLS, changed bytes never reach our own checksums.
nightlyTest("three replicas without TLS pass faulty links", () =>
  expectToPass("--minutes=0", "--replicas=3", "--no-tls", "--only=changed-bytes,trickle,stop"),
);

releaseTest("three and five replicas pass five minutes", () => expectToPass("--minutes=5"));

async function expectToFind(bug: string, faults: string, verdict: RegExp): Promise<void> {
  const { code, output, files } = await soak(`--plant=${bug}`, `--only=${faults}`, "--replicas=3")
    .ended;
  expect(output).toMatch(verdict);
  expect(code).toBe(1);
  for (const name of ["history.jsonl", "events.log", "replica-0.log", "0.pacioli"]) {
    expect(files.join()).toContain(name);
  }
}

nightlyTest("a planted stale read is found, and the evidence is kept", () =>
  expectToFind("stale-read", "delay", /soak: anomaly: stale or wrong read: lookupAccounts/),
);

// It waits for a failover to hit the right moment, and a group may lose any kind of write.
releaseTest("a planted early acknowledgement is found", () =>
  expectToFind("early-ack", "failover", /soak: anomaly: lost write/),
);

nightlyTest("an interrupt ends every process and removes every file", async () => {
  const { child, folder, ended } = soak();
  await until(
    () =>
      child.exitCode !== null || readdirSync(folder).some((name) => hasStarted(join(folder, name))),
    () => "the cluster to start",
  );
  expect(processesIn(folder)).not.toEqual([]);
  child.kill("SIGINT");
  expect(await ended).toMatchObject({ code: 130, files: [] });
  expect(processesIn(folder)).toEqual([]);
});

describe("--hosts", needs("testHosts"), () => {
  const hosts = ["--hosts", "--minutes=0"];

  test("all programs find two replicas that have swapped addresses, and get past a firewall", () =>
    expectToPass(...hosts, "--only=swap,firewall"));

  for (const backend of [...casesWith("ring", "uring"), "portable"]) {
    nightlyTest(`the backend '${backend}' passes every kind of fault`, () =>
      expectToPass(...hosts, `--backend=${backend}`),
    );
  }

  for (const trial of ["load", "sync"]) {
    nightlyTest(`the trial '${trial}' replaces no healthy connection`, async () => {
      const { code, output } = await soak("--hosts", "--minutes=0.5", `--healthy=${trial}`).ended;
      expect(code, output).toBe(0);
    });
  }

  nightlyTest("a planted stale read is found", async () => {
    const { code, output } = await soak("--hosts", "--plant=stale-read", "--only=move-clients")
      .ended;
    expect(output).toMatch(/soak: anomaly: stale or wrong read: lookupAccounts/);
    expect(code).toBe(1);
  });

  nightlyTest("SIGKILL leaves no process, and so no namespace, and no file", async () => {
    const { child, folder, ended } = soak("--hosts");
    const run = /files in (.*)/.exec(await nextOutput(child))![1]!;
    await until(
      () => child.exitCode !== null || existsSync(join(run, "gateway-agent.log")),
      () => "the programs to start",
    );
    const left = () => [...processesIn(folder, "environ"), ...readdirSync(folder)];
    expect(left().length).toBeGreaterThan(20);
    child.kill("SIGKILL");
    await ended;
    await until(
      () => left().length === 0,
      () => `the end of ${left()}`,
    );
  });
});

const isolation = ["--net", "--map-root-user", "sh", "-c", "ip link set lo up && : </dev/net/tun"];

if (isNightly) {
  describe.runIf(spawnSync("unshare", isolation).status === 0)("--large, with a small book", () => {
    const large = (...args: string[]) =>
      soak("--large", "--entries=40000", "--minutes=0", "--rate=500", "--delays=10", ...args);

    test("passes the upgrade, a silent crash and a lost file", async () => {
      const { folder, ended } = large("--only=silent-crash,lost-file");
      const { code, output, files } = await ended;
      expect(code, output).toBe(0);
      expect(output).toMatch(/5 faults.*timed holds expired.*every data file is intact/s);
      expect(files).toEqual([]);
      expect(processesIn(folder)).toEqual([]);
    });

    test("reports the signal and last output of a replica that vanishes", async () => {
      const { child, folder, ended } = large();
      await nextOutput(child);
      const run = join(folder, readdirSync(folder).find((name) => name.includes("soak"))!);
      const log = join(run, "replica-1.log");
      await until(
        () =>
          child.exitCode !== null ||
          (existsSync(log) && readFileSync(log).includes("listening on")),
        () => "the replica to start",
      );
      for (const id of processesIn(join(run, "1.pacioli"))) process.kill(Number(id), "SIGKILL");
      const { code, output } = await ended;
      expect(output).toMatch(/replica-1 ended with SIGKILL; its log ends:.*listening on/s);
      expect(code).toBe(1);
      expect(processesIn(folder)).toEqual([]);
    });

    releaseTest("finds a planted early acknowledgement", async () => {
      const { code, output } = await large(
        "--plant=early-ack",
        "--only=cut-primary",
        "--minutes=10",
      ).ended;
      expect(output).toMatch(/soak: anomaly/);
      expect(code).toBe(1);
    });
  });
}

/** A recursive listing would fail on a folder that the soak removes meanwhile. */
function hasStarted(run: string): boolean {
  return readdirSync(run).some((cluster) => existsSync(join(run, cluster, "connector.log")));
}

function processesIn(folder: string, part = "cmdline"): string[] {
  return readdirSync("/proc").filter((id) => {
    try {
      return readFileSync(`/proc/${id}/${part}`, "utf8").includes(folder);
    } catch {
      return false; // It is no process, or has just ended.
    }
  });
}
