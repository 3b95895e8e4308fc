/**
 * A whole cluster is lost but for one copy of one data file: all replicas are made of that, and the books are those of the copy's
 * moment, whichever replica was copied.
 */
import { spawn } from "node:child_process";
import {
  closeSync,
  existsSync,
  mkdirSync,
  openSync,
  readdirSync,
  readFileSync,
  rmSync,
  statSync,
  truncateSync,
  writeFileSync,
  writeSync,
} from "node:fs";
import { dirname, join } from "node:path";
import { type Client, createClient } from "tigerbeetle-node";
import { afterAll, afterEach, beforeAll, describe, expect, test } from "vitest";
import { levelLatest } from "../../src/core/format-level.ts";
import { closeDataFile, openDataFile } from "../../src/io/files.ts";
import { openIo } from "../../src/io/open-io.ts";
import { ownRelease } from "../../src/protocol/release.ts";
import {
  DataFileLayout,
  developmentPreset,
  superblockCopySpacing,
} from "../../src/wal/data-file.ts";
import { Superblock } from "../../src/wal/superblock.ts";
import { superblockLayout } from "../../src/wal/superblock-layout.ts";
import { makeAccount, makeTransfer } from "../reference/make.ts";
import { ClusterProcesses, freePorts, until } from "../support/processes/cluster.ts";
import { pacioliHere } from "../support/processes/command-here.ts";
import { assertIntact, checkpointOf, wholeLogEndOf } from "../support/processes/file-damage.ts";
import { untilLevel } from "../support/processes/levels.ts";
import {
  cleanUp,
  copyDataFile,
  format,
  mainScript,
  pacioli,
  ServerProcess,
  shell,
  startFresh,
  temporaryFolder,
} from "../support/processes/server.ts";
import { watchedClient } from "../support/processes/server-watch.ts";
import { everyNth, nightlyTest, sweep } from "../support/sweeps.ts";

afterAll(cleanUp);

let client: Client | null = null;
afterEach(() => {
  client?.destroy();
  client = null;
});

function connect(ports: readonly number[]): Client {
  client?.destroy();
  client = watchedClient(
    createClient({ cluster_id: 0n, replica_addresses: ports.map(String) }),
    ports,
  );
  return client;
}

/** The kernel could give an unreserved port to another process before the test starts a server there again. */
async function startOnReservedPort(): ReturnType<typeof startFresh> {
  const [port] = (await freePorts(1)) as [number];
  return startFresh({ port });
}

let sent = 0;
/** Transfers of one unit each from account 1 to account 2, every one an op of its own. */
async function transfer(count: number): Promise<void> {
  for (let end = sent + count; sent < end;) {
    const results = await client!.createTransfers([makeTransfer(BigInt(++sent), 1n, 2n, 1n)]);
    expect(results.length).toBe(1);
  }
}

async function debits(): Promise<number> {
  const [account] = await client!.lookupAccounts([1n]);
  return Number(account!.debits_posted);
}

/** Makes the file of every replica anew, from one copy. */
async function restoreAll(files: readonly string[], from: string): Promise<void> {
  for (const [replica, file] of files.entries()) {
    rmSync(file, { force: true });
    const result = await pacioliHere(["restore", `--from=${from}`, `--replica=${replica}`, file]);
    expect(result.stderr).toBe("");
    expect(result.stdout).toMatch(
      `restored '${file}': replica ${replica} of ${files.length}, with the log up to op `,
    );
    expect(result.stdout).not.toMatch(/lacks/);
  }
}

interface Content {
  readonly superblock: { readonly checkpointOp: number; readonly checkpointId: string };
  readonly journal: { readonly opHead: number };
}

async function contentOf(file: string): Promise<Content> {
  const { stdout, stderr } = await pacioliHere(["inspect", "--json", file]);
  expect(stderr).toBe("");
  const { superblock, journal } = JSON.parse(stdout) as Content;
  const { checkpointOp, checkpointId } = superblock;
  return { superblock: { checkpointOp, checkpointId }, journal: { opHead: journal.opHead } };
}

nightlyTest(
  "three replicas come back from a copy that was made while the others went on",
  async () => {
    sent = 0;
    const cluster = await ClusterProcesses.start(3);
    connect(cluster.ports);
    await client!.createAccounts([makeAccount(1n), makeAccount(2n)]);
    await transfer(50);
    const copies: { readonly path: string; readonly sent: number }[] = [];
    // The primary, and when another one leads, a follower.
    for (const replica of [0, 2]) {
      await cluster.untilCaughtUp(replica);
      await cluster.servers[replica]!.stop();
      const path = `${cluster.files[replica]!}.copy`;
      copyDataFile(cluster.files[replica]!, path);
      copies.push({ path, sent });
      await transfer(15);
      await cluster.startReplica(replica);
    }
    expect(cluster.logs).toMatch(/replica 1 is the primary now/);
    await cluster.stop();

    for (const copy of copies) {
      await restoreAll(cluster.files, copy.path);
      const [first, ...others] = await Promise.all(cluster.files.map(contentOf));
      for (const other of others) expect(other).toEqual(first);
      await Promise.all(cluster.files.map((_, replica) => cluster.startReplica(replica)));
      connect(cluster.ports);
      expect(await debits(), cluster.logs).toBe(copy.sent);
      if (copy === copies[0]) await cluster.stop();
    }
    // Without one of them, and after all have been stopped.
    sent = copies.at(-1)!.sent;
    await cluster.kill(1);
    await transfer(30);
    await cluster.startReplica(1);
    await cluster.untilCaughtUp(1);
    await cluster.stop();
    await Promise.all(cluster.files.map((_, replica) => cluster.startReplica(replica)));
    expect(await debits(), cluster.logs).toBe(sent);
    await transfer(20);
    for (const replica of [0, 1, 2]) await cluster.untilCaughtUp(replica);
    await cluster.stop();
    const checkpoints = cluster.files.map((file) => checkpointOf(file));
    for (const checkpoint of checkpoints) expect(checkpoint).toEqual(checkpoints[0]);
    cluster.remove();
  },
);

nightlyTest("a standby's copy will do", async () => {
  sent = 0;
  const folder = temporaryFolder();
  const ports = await freePorts(3);
  const files = ports.map((_, index) => join(folder, `${index}.pacioli`));
  format(files[0]!, { replica: 0, replicaCount: 2 });
  format(files[1]!, { replica: 1, replicaCount: 2 });
  const made = ["--cluster=0", "--standby=2", "--replica-count=2", "--development"];
  expect((await pacioliHere(["format", ...made, files[2]!])).stderr).toBe("");
  const addresses = ports.slice(0, 2).join();
  const start = (file: string, ...args: string[]) => ServerProcess.start(file, { addresses, args });
  const servers = await Promise.all(files.map((file) => start(file, `--standbys=${ports[2]}`)));
  connect(ports.slice(0, 2));
  await client!.createAccounts([makeAccount(1n), makeAccount(2n)]);
  await untilLevel(ports.slice(0, 2), levelLatest.number);
  await transfer(30);
  await until(
    () => wholeLogEndOf(files[2]!) === wholeLogEndOf(files[0]!) && checkpointOf(files[2]!).whole,
    () => servers[2]!.log,
  );
  await Promise.all(servers.map((server) => server.stop()));
  await restoreAll(files.slice(0, 2), files[2]!);
  const restored = await Promise.all(files.slice(0, 2).map((file) => start(file)));
  expect(await debits()).toBe(30);
  for (const file of files.slice(0, 2))
    expect(checkpointOf(file).fileVersion).toBe(levelLatest.fileVersion);
  await transfer(5);
  await Promise.all(restored.map((server) => server.stop()));
});

test("a cluster of one", async () => {
  sent = 0;
  const { server, path } = await startOnReservedPort();
  connect([server.port]);
  await client!.createAccounts([makeAccount(1n), makeAccount(2n)]);
  await transfer(30);
  await server.kill();
  const file = join(dirname(path), "restored.pacioli");
  const result = await pacioliHere(["restore", `--from=${path}`, file]);
  expect(result.stdout, result.stderr).toMatch(/: replica 0 of 1, with the log up to op \d+\n$/);
  expect(statSync(file).mode & 0o777).toBe(0o600);
  const restored = await ServerProcess.start(file, { port: server.port });
  expect(await debits()).toBe(30);
  await transfer(5);
  await restored.stop();
  await assertIntact([file]);
});

describe("no file is made", () => {
  let folder = "";
  let source = "";
  beforeAll(() => {
    folder = temporaryFolder();
    source = join(folder, "source");
    format(source, { replica: 0, replicaCount: 3 });
  });

  /** What `restore` says; it leaves everything as it was. */
  async function refusal(from: string, ...args: string[]): Promise<string> {
    const before = readdirSync(folder);
    const result = await pacioliHere([
      "restore",
      `--from=${from}`,
      ...args,
      join(folder, "new.pacioli"),
    ]);
    expect([result.status, result.stdout]).toEqual([1, ""]);
    expect(readdirSync(folder)).toEqual(before);
    return result.stderr;
  }

  /** A copy of the source, with other bytes at these places. */
  function changed(name: string, at: readonly number[], bytes: string): string {
    const path = join(folder, name);
    copyDataFile(source, path);
    const file = openSync(path, "r+");
    for (const offset of at) writeSync(file, bytes, offset);
    closeSync(file);
    return path;
  }

  test("where there is one, or no folder", async () => {
    const there = join(folder, "there");
    writeFileSync(there, "books of ten years");
    const restore = (file: string) =>
      pacioliHere(["restore", `--from=${source}`, "--replica=1", file]);
    expect((await restore(there)).stderr).toMatch(/there' exists and is not overwritten/);
    expect(readFileSync(there, "utf8")).toBe("books of ten years");
    expect((await restore(join(folder, "no", "x"))).stderr).toMatch(
      /no' does not exist; create it first/,
    );
  });

  test("for a replica that the cluster has not got", async () => {
    expect(await refusal(source)).toMatch(/^pacioli: which of the 3 replicas is this file for\?/);
    expect(await refusal(source, "--replica=3")).toMatch(/--replica=3 is outside a cluster of 3/);
  });

  test("of what is no copy, or not a whole one", async () => {
    expect(await refusal(join(folder, "nothing"), "--replica=1")).toMatch(
      /there is no backup or copy '.*nothing'/,
    );
    expect(await refusal(folder, "--replica=1")).toMatch(/is not a backup, because/);
    const notes = join(folder, "notes");
    writeFileSync(notes, "dear diary\n".repeat(10_000));
    expect(await refusal(notes, "--replica=1")).toMatch(/This is not a Pacioli data file/);
    truncateSync(notes, 100);
    expect(await refusal(notes, "--replica=1")).toMatch(/is not a data file, or is incomplete/);
    const cut = changed("cut", [], "");
    truncateSync(cut, 2 ** 20);
    expect(await refusal(cut, "--replica=1")).toMatch(/cut' is an incomplete copy/);
    const copies = [0, 1, 2, 3].map((copy) => copy * superblockCopySpacing);
    const versions = copies.map((at) => at + superblockLayout.at.formatVersion);
    expect(await refusal(changed("version", versions, "c"), "--replica=1")).toMatch(
      /has format version/,
    );
  });

  test("of a file in use", async () => {
    const { server, path } = await startFresh();
    expect(await refusal(path)).toMatch(/is in use by process \d+/);
    await server.stop();
  });

  test("of a replica that had not got everything itself", async () => {
    const recovering = join(folder, "recovering");
    const where = ["--cluster=0", "--replica=1", "--replica-count=3", "--development"];
    expect((await pacioliHere(["recover", ...where, recovering])).stderr).toBe("");
    expect(await refusal(recovering, "--replica=1")).toMatch(
      /was still being rebuilt from the others/,
    );
    const syncing = changed("syncing", [], "");
    await rewriteSuperblock(syncing, (words) => {
      words[superblockLayout.word.syncOpMax] = 20;
    });
    expect(await refusal(syncing, "--replica=1")).toMatch(
      /was still fetching its cluster's checkpoint/,
    );
  });

  test("when the disk is full", () => {
    const mount = join(folder, "mount");
    mkdirSync(mount);
    const asRoot = process.getuid?.() === 0 ? "" : "-r";
    const restore = `'${process.execPath}' '${mainScript}' restore --from='${source}' --replica=1 x`;
    const result = shell(
      `unshare -m ${asRoot} sh -c "mount -t tmpfs -o size=20m tmpfs '${mount}' && cd '${mount}' && ${restore}; ls -A"`,
    );
    expect(result.stderr).toMatch(/^pacioli: There is not enough space for '.*x'; /);
    expect(result.stdout).toBe("");
  });
});

test("of a damaged copy a file is made when that is wanted", async () => {
  sent = 0;
  const { server, path } = await startOnReservedPort();
  connect([server.port]);
  await client!.createAccounts([makeAccount(1n), makeAccount(2n)]);
  await transfer(60);
  await server.stop();
  const { journal, superblock } = await contentOf(path);
  expect(superblock.checkpointOp).toBeGreaterThan(0);
  const layout = new DataFileLayout({
    ...developmentPreset,
    cluster: new Uint32Array(4),
    replica: 0,
    replicaCount: 1,
  });
  const rotten = (name: string, ...places: readonly number[]): string => {
    const copy = join(dirname(path), name);
    copyDataFile(path, copy);
    const file = openSync(copy, "r+");
    for (const at of places) writeSync(file, "rot", at);
    closeSync(file);
    return copy;
  };
  const restore = (from: string, ...args: string[]) =>
    pacioliHere(["restore", `--from=${from}`, ...args, `${from}.restored`]);

  const op = journal.opHead - 2;
  const log = rotten("log", layout.prepareAt(layout.slotOf(op)) + 300);
  expect((await restore(log)).stderr).toMatch(
    `log' has lost op ${op} of its log, and all later ops`,
  );
  expect(readdirSync(dirname(path))).not.toContain("log.restored");
  expect((await restore(log, "--damaged")).stdout).toMatch(
    `with the log up to op ${op - 1}; the copy lacks op ${op}, so later ops up to `,
  );
  const restored = await ServerProcess.start(`${log}.restored`, { port: server.port });
  // The old client would wait for ever: it counts requests that this server has never seen.
  connect([server.port]);
  // The last op was a transfer, and so were the two before.
  expect(await debits()).toBe(57);
  await restored.stop();

  // Some of them are in use.
  const blocks = rotten("blocks", ...[1, 2, 3, 4, 5, 6].map((block) => layout.blockAt(block)));
  expect((await restore(blocks)).stderr).toMatch(/the checkpoint in '.*blocks' is damaged/);
  expect((await restore(blocks, "--damaged")).stderr).toMatch(
    /^pacioli: a trial copy of '.*blocks' in .* did not start, .*\n$/,
  );
});

test("killed at any time it leaves nothing of that name, or a whole file", sweep, async () => {
  const folder = temporaryFolder();
  const source = join(folder, "source");
  format(source);
  const made = join(folder, "made");
  const args = [mainScript, "restore", `--from=${source}`, made];
  for (const pause of everyNth(3, [0, 20, 40, 60, 80])) {
    const child = spawn(process.execPath, args);
    const ended = new Promise((resolve) => child.on("close", resolve));
    let stderr = "";
    child.stderr.on("data", (chunk) => {
      stderr += chunk;
    });
    await until(
      () => child.exitCode !== null || readdirSync(folder).some((name) => name.startsWith("made")),
      () => "a draft to be there",
    );
    await new Promise((resolve) => setTimeout(resolve, pause));
    child.kill("SIGKILL");
    await ended;
    expect(child.exitCode ?? 0, stderr).toBe(0);
    if (!existsSync(made)) expect(pacioli(args.slice(1)).stderr).toBe("");
    await assertIntact([made]);
    rmSync(made);
  }
});

async function rewriteSuperblock(path: string, edit: (words: Uint32Array) => void): Promise<void> {
  const file = openDataFile(path, { directIo: false });
  const { io } = openIo({ backend: "portable", drive: "guest" });
  io.start(() => {});
  const onFatal = (text: string) => expect.fail(text);
  const superblock = new Superblock({ io: io.files, file: file.fd, release: ownRelease, onFatal });
  await new Promise<void>((resolve) => {
    superblock.open(() => superblock.rewrite(edit, resolve));
  });
  await new Promise<void>((resolve) => io.stop(resolve));
  closeDataFile(file);
}

nightlyTest(
  "a reply that rotted in the copy keeps nobody from the books: clients begin anew",
  async () => {
    const { server, path } = await startOnReservedPort();
    connect([server.port]);
    await client!.createAccounts([makeAccount(1n), makeAccount(2n)]);
    sent = 0;
    connect([server.port]);
    // The last reply of the first client lies below the checkpoint: no replay makes it again.
    await transfer(60);
    await server.stop();
    const layout = new DataFileLayout({
      ...developmentPreset,
      cluster: new Uint32Array(4),
      replica: 0,
      replicaCount: 1,
    });
    const file = openSync(path, "r+");
    writeSync(file, "rot", layout.replyAt(0) + 300);
    closeSync(file);
    await expect(ServerProcess.start(path, { port: server.port })).rejects.toThrow(/reply slot 0/);
    expect((await pacioliHere(["restore", `--from=${path}`, `${path}.restored`])).status).toBe(0);
    const restored = await ServerProcess.start(`${path}.restored`, { port: server.port });
    connect([restored.port]);
    expect(await debits()).toBe(60);
    // Over the next checkpoints, and another start.
    await transfer(60);
    await restored.stop();
    const again = await ServerProcess.start(`${path}.restored`, { port: server.port });
    connect([again.port]);
    expect(await debits()).toBe(120);
    await again.stop();
  },
);
