/** Runs the scripts of docs/operating/backup.md as they stand, except that `/backup` is in a temporary folder. */
import { spawn } from "node:child_process";
import { once } from "node:events";
import { mkdirSync, readdirSync, readFileSync, rmSync, statSync, writeFileSync } from "node:fs";
import { dirname, join } from "node:path";
import { afterAll, expect, onTestFinished, test } from "vitest";
import { readCatalog } from "../../src/backup/catalog.ts";
import { type Books, openBooks } from "../../src/books/index.ts";
import { createClient } from "../../src/client/index.ts";
import { all, chart, line, openShop } from "../books/shop.ts";
import { blocksFrom } from "../docs/pages.ts";
import { ClusterProcesses, freePorts, until } from "../support/processes/cluster.ts";
import {
  cleanUp,
  killAtCleanUp,
  mainScript,
  ServerProcess,
  temporaryFolder,
} from "../support/processes/server.ts";
import { Disturbed, repeatIfDisturbed } from "../support/repeat.ts";
import { releaseTest } from "../support/sweeps.ts";
import { Follower, now } from "./backups.ts";
import { programs, startStore } from "./bucket.ts";

afterAll(cleanUp);

const [setUp, upload, check, restore] = blocksFrom(
  "docs/operating/backup.md",
  "## An encrypted copy off site",
).map(({ text }) => text) as [string, string, string, string];

/** A home folder, a `/backup`, and a shell that sees only the given variables. */
class Machine {
  readonly home = temporaryFolder();
  readonly backup = join(this.home, "backup");
  readonly ledger = join(this.backup, "ledger");

  constructor(private readonly variables: Readonly<Record<string, string>> = {}) {
    mkdirSync(this.backup);
    const command = `#!/bin/sh\nexec '${process.execPath}' '${mainScript}' "$@"\n`;
    writeFileSync(join(this.home, "pacioli"), command, { mode: 0o700 });
  }

  async attempt(script: string, more: Readonly<Record<string, string>> = {}) {
    const { home, backup, variables } = this;
    const PATH = [home, programs, process.env["PATH"]].join(":");
    const child = spawn("sh", ["-c", script.replace(/(?<=[ =])\/backup\b/g, backup)], {
      cwd: home,
      env: { ...variables, ...more, HOME: home, PATH },
      stdio: ["ignore", "pipe", "pipe"],
    });
    killAtCleanUp(child);
    let output = "";
    for (const stream of [child.stdout, child.stderr]) {
      stream.on("data", (chunk) => {
        output += chunk;
      });
    }
    const [status] = await once(child, "close");
    return { status: status as number | null, output };
  }

  async run(script: string): Promise<string> {
    const { status, output } = await this.attempt(script);
    expect(status, output).toBe(0);
    return output;
  }
}

function filesIn(folder: string): string[] {
  const names = readdirSync(folder, { recursive: true, encoding: "utf8" });
  return names.filter((name) => statSync(join(folder, name)).isFile()).sort();
}

const shows = (folder: string, text: string): boolean =>
  filesIn(folder).some(
    (name) => name.includes(text) || readFileSync(join(folder, name)).includes(text),
  );

test("the snapshot has every file of a backup, and an unhealthy one is not uploaded", async () => {
  const machine = new Machine();
  const { ledger, books } = await openShop(join(machine.home, "shop.pacioli"));
  for (let op = 0; op < 170; op += 1)
    await books.post(`${op}`, { lines: [line("bank", "wallets:a", 1)] });
  await ledger.backup(machine.ledger);
  const withoutRclone = upload.slice(0, upload.indexOf("rclone"));
  await machine.run(withoutRclone);
  const files = filesIn(machine.ledger).filter((name) => !/^(unfinished|writer)/.test(name));
  expect(filesIn(join(machine.backup, "snapshot"))).toEqual(files);

  rmSync(join(machine.ledger, files.find((name) => name.startsWith("blocks/"))!));
  expect(await machine.attempt(`${withoutRclone}echo uploading`)).toEqual({
    status: 1,
    output: expect.stringMatching(/^(?!.*uploading).*is missing/s),
  });
});

async function booksAt(ports: readonly number[]): Promise<Books> {
  const client = createClient({ cluster_id: 0n, replica_addresses: [...ports] });
  onTestFinished(() => client.destroy());
  return openBooks(client);
}

const answersOf = async (books: Books) => ({
  records: await all(books.records()),
  held: await all(books.entries({ state: "held" })),
  report: await books.report("trial-balance", "USD"),
});

/** Runs the page's restore, and starts its files. */
async function restoredOn(machine: Machine, script: string) {
  await machine.run(script);
  const ports = await freePorts(3);
  const start = (replica: number) =>
    ServerProcess.start(join(machine.home, `${replica}.pacioli`), { addresses: ports.join() });
  const servers = await Promise.all([0, 1, 2].map(start));
  const answers = await answersOf(await booksAt(ports));
  await Promise.all(servers.map((server) => server.kill()));
  return answers;
}

releaseTest("the bucket restores equal books, and shows no memo", async () => {
  const store = await startStore();
  const newMachine = async (PASSWORD = "a long & random $password"): Promise<Machine> => {
    const machine = new Machine({ ...store.variables, PASSWORD });
    await machine.run(setUp);
    return machine;
  };
  const site = await newMachine();
  const makeBucket = "rclone mkdir --s3-no-check-bucket=false s3:pacioli";
  await until(
    async () => {
      store.checkRuns();
      return (await site.attempt(makeBucket)).status === 0;
    },
    () => "the bucket cannot be created",
  );

  const cluster = await ClusterProcesses.start(3);
  const books = await booksAt(cluster.ports);
  const memo = "Settlement with Ada Lovelace";
  await books.define(chart);
  await books.post("hold", {
    memo,
    hold: { seconds: 86_400 },
    lines: [line("bank", "wallets:0", 5)],
  });
  const schedule = ["--interval=300ms", "--base-every=1s", "--keep=2s"];
  const backup = new Follower(site.ledger, [`--addresses=${cluster.ports}`, ...schedule]);
  await backup.untilRestorable(now());
  let entries = 0;
  /** Posts entries until the promise has settled. */
  async function postingDuring<T>(work: Promise<T>): Promise<T> {
    let settled = false;
    const result = work.finally(() => {
      settled = true;
    });
    result.catch(() => {});
    for (; !settled; entries += 1) {
      await books.post(`${entries}`, { memo, lines: [line("bank", `wallets:${entries % 9}`, 1)] });
      await new Promise((resolve) => setTimeout(resolve, 10));
    }
    return result;
  }
  const prunings = (): number => backup.log.split("older than --keep").length - 1;
  /** As a timer would, it tries again if the snapshot has met a removal. Resolves with the last op. */
  function uploaded(more = {}): Promise<string> {
    return repeatIfDisturbed(async () => {
      const { status, output } = await site.attempt(upload, more);
      if (status === 0) return [...output.matchAll(/\(op (\d+)\)/g)].at(-1)![1]!;
      expect(output).toMatch(/^cp: |is missing|lacks ops/m);
      throw new Disturbed(`the snapshot has met a removal:\n${output}`);
    });
  }

  // Slow uploads, until the backup has pruned during three. The bucket is complete after each.
  let lastOp = "";
  for (let overlaps = 0; overlaps < 3;) {
    const before = prunings();
    lastOp = await postingDuring(uploaded({ RCLONE_TPSLIMIT: "20" }));
    if (prunings() > before) overlaps += 1;
    expect(await (await newMachine()).run(check)).toContain(`(op ${lastOp})`);
  }

  // The site could be lost during an upload, long after the one before.
  const isPruned = async () =>
    ((await readCatalog(site.ledger)).ranges[0]?.first.op ?? 0) > Number(lastOp);
  await postingDuring(backup.until(isPruned));
  await backup.untilRestorable(now());
  await until(
    async () =>
      /max transfer limit reached/i.test(
        (await site.attempt(upload, { RCLONE_MAX_TRANSFER: "100K" })).output,
      ),
    () => "the upload was not cut off",
  );
  const early = await newMachine();
  const { output } = await early.attempt(check);
  const restorable = Number([...output.matchAll(/^restorable .*\(op (\d+)\)$/gm)].at(-1)?.[1]);
  expect(restorable, output).toBeGreaterThanOrEqual(Number(lastOp));
  const { records } = await restoredOn(
    early,
    restore.replace("--from", `--until=${restorable} --later-transfers=none --from`),
  );
  const answers = await answersOf(books);
  expect(records.length).toBeGreaterThan(3);
  expect(records).toEqual(answers.records.slice(0, records.length));

  await backup.untilRestorable(now());
  await uploaded();
  await backup.stop();
  await cluster.stop();
  expect(shows(site.ledger, memo)).toBe(true);

  // A new backup in the same place must not replace this one.
  rmSync(site.ledger, { recursive: true });
  const other = await openShop(join(temporaryFolder(), "other.pacioli"));
  await other.ledger.backup(site.ledger);
  expect(await site.attempt(upload)).toMatchObject({
    status: 1,
    output: expect.stringContaining("snapshot/backup.json differ"),
  });

  for (const folder of [site.home, early.home, dirname(cluster.files[0]!)]) {
    rmSync(folder, { recursive: true });
  }
  const rescue = await newMachine();
  expect(await rescue.run(check)).toContain("the backup is intact");
  expect(await restoredOn(rescue, restore)).toEqual(answers);
  expect(answers.held).toHaveLength(1);
  expect(answers.records.length).toBeGreaterThan(entries);

  // What the provider has, which `--keep` has pruned too.
  const [downloaded, raw] = [join(rescue.backup, "downloaded"), join(rescue.backup, "raw")];
  await rescue.run("rclone copy s3:pacioli /backup/raw");
  expect(filesIn(raw)).toHaveLength(filesIn(downloaded).length);
  expect((await readCatalog(downloaded)).ranges[0]!.first.op).toBeGreaterThan(Number(lastOp));
  for (const text of [memo, "wallets:", "backup.json"]) {
    expect([shows(downloaded, text), shows(raw, text)], text).toEqual([true, false]);
  }
  expect((await (await newMachine("another password")).attempt(check)).status).not.toBe(0);
});
