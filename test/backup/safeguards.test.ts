/** The checks that digests cannot make: against wrong clocks, wrong logs, incomplete bases and a full disk. */

import { closeSync, existsSync, openSync, readFileSync, rmSync, writeSync } from "node:fs";
import { open } from "node:fs/promises";
import { join } from "node:path";
import { afterAll, afterEach, beforeAll, expect, test, vi } from "vitest";
import { readBase, storeBase } from "../../src/backup/bases.ts";
import { readCatalog } from "../../src/backup/catalog.ts";
import { lockFolder } from "../../src/backup/folder-lock.ts";
import { formatOf } from "../../src/backup/identity.ts";
import { readSegment, SegmentWriter, storeEnd } from "../../src/backup/log-files.ts";
import { momentOf, type Position, positionOf } from "../../src/backup/prepares.ts";
import { prune } from "../../src/backup/prune.ts";
import type { RecorderOptions } from "../../src/backup/recorder.ts";
import type { BackupLink } from "../../src/backup/replicas.ts";
import { storeText } from "../../src/backup/stored-files.ts";
import { folderAt } from "../../src/backup/system-host.ts";
import { NetworkLink } from "../../src/cli/backup/network-link.ts";
import { AccountFlags, createClient, TransferFlags } from "../../src/client/index.ts";
import { levelLatest } from "../../src/core/format-level.ts";
import { headerSize } from "../../src/core/limits.ts";
import { openLedger } from "../../src/embedded/index.ts";
import { transferRecord } from "../../src/protocol/records.ts";
import { DataFileLayout } from "../../src/wal/data-file.ts";
import { sealMessage } from "../../src/wal/headers.ts";
import { stateBody, Topic } from "../../src/wire/backup-message.ts";
import { prepareHeader } from "../../src/wire/header.ts";
import { pacioliHere } from "../support/processes/command-here.ts";
import { cleanUp, startFresh, temporaryFolder } from "../support/processes/server.ts";
import { copyOfBackup, expectRestores, filesOf, now, recorderOf, statusOf } from "./backups.ts";
import { Written } from "./written.ts";

const dayMs = 86_400_000;
const { signal } = new AbortController();
const written = new Written(7);
/** One range from op 0, with three bases. */
const folder = join(temporaryFolder(), "backup");
let served: Awaited<ReturnType<typeof startFresh>>;
let client: ReturnType<typeof createClient>;
let link: NetworkLink;

function record(into: string, options: Partial<RecorderOptions> = {}): Promise<boolean> {
  return recorderOf(into, [link], { baseEveryMs: 1, ...options }).recorder.run();
}

beforeAll(async () => {
  served = await startFresh();
  client = createClient({ cluster_id: 0n, replica_addresses: [`${served.server.port}`] });
  link = new NetworkLink({ host: "127.0.0.1", port: served.server.port }, new Uint32Array(4), null);
  await written.open(client);
  for (const batches of [0, 45, 45]) {
    await written.write(client, batches, 10);
    await record(folder);
  }
  expect(await statusOf(folder)).toMatchObject({ status: 0, bases: 3, gaps: 0 });
});
afterEach(() => vi.restoreAllMocks());
afterAll(async () => {
  client.destroy();
  link.close();
  await cleanUp();
});

const restore = (from: string, ...args: string[]) =>
  pacioliHere(["restore", `--from=${from}`, ...args, join(temporaryFolder(), "new")]);

test("pruning keeps the last base before the time, and the log from there on", async () => {
  const copy = copyOfBackup(folder);
  const [, second, third] = (await readCatalog(copy)).bases;
  const last = written.batches.at(-1)!.time;
  expect(await prune(await readCatalog(copy), last - second!.time + 1n, signal)).toBe(0);
  expect(await prune(await readCatalog(copy), last - third!.time + 1n, signal)).toBeGreaterThan(0);
  expect(await statusOf(copy)).toMatchObject({
    status: 0,
    bases: 2,
    ranges: [{ first: { op: second!.op } }],
  });
  await expectRestores(copy, written, third!.time - 1n);
});

test("a base that lacks a block is found by verify, a dry run and pruning", async () => {
  const copy = copyOfBackup(folder);
  const { identity, bases } = await readCatalog(copy);
  const base = await readBase(folderAt(copy), identity, bases.at(-1)!);
  rmSync(filesOf(copy, "bases").at(-1)!);
  const { used } = base.packs.at(-1)!;
  used[0]! &= ~1;
  await storeBase(folderAt(copy), identity, base);
  const lacks = /is incomplete: its packs lack block \d+/;
  expect((await statusOf(copy, "verify")).problems).toEqual([expect.stringMatching(lacks)]);
  expect((await restore(copy, "--dry-run")).stderr).toMatch(lacks);
  await expect(prune(await readCatalog(copy), 1n, signal)).rejects.toThrow(lacks);
});

test("a base is stored only up to the size that a restore reads", async () => {
  const copy = copyOfBackup(folder);
  const { identity, bases } = await readCatalog(copy);
  const base = await readBase(folderAt(copy), identity, bases.at(-1)!);
  const path = filesOf(copy, "bases").at(-1)!;
  const { length } = readFileSync(path);
  rmSync(path);
  await expect(storeBase(folderAt(copy), identity, base, length - 1)).rejects.toThrow("too large");
  expect(filesOf(copy, "bases")).not.toContain(path);
  await storeBase(folderAt(copy), identity, base, length);
  expect(filesOf(copy, "bases")).toContain(path);
});

/** Changes the first transfer of an op, and makes all checksums and digests fit again. */
async function forgeLog(copy: string, op: number): Promise<void> {
  const { identity, segments } = await readCatalog(copy);
  const writer = new SegmentWriter({ folder: folderAt(copy), identity });
  let last: Position | null = null;
  for (const segment of segments) {
    for (const { prepare } of await readSegment(
      folderAt(copy),
      formatOf(identity).cluster,
      segment,
    )) {
      const bytes = prepare.bytes.slice();
      const words = new Uint32Array(bytes.buffer);
      if (momentOf(words).op === op) bytes[headerSize + transferRecord.at.id + 9]! ^= 1;
      if (last !== null) words.set(last.checksum, prepareHeader.word.parent);
      sealMessage(bytes, 0, bytes.length);
      last = positionOf(words);
      await writer.append(bytes, last.op, last);
    }
    rmSync(join(copy, segment.name));
  }
  await writer.close();
  rmSync(filesOf(copy, "ends")[0]!);
  await storeEnd({ folder: folderAt(copy), identity }, last!, last!.time, false);
}

test("a log that does not lead to the cluster's checkpoints is found by verify", async () => {
  const copy = copyOfBackup(folder);
  // Op 4 is the first batch.
  expect(written.batches[0]!.created[0]!.id).toBe(1n);
  await forgeLog(copy, 4);
  expect((await statusOf(copy)).status).toBe(0);
  expect((await statusOf(copy, "verify")).problems).toEqual([
    expect.stringMatching(/\.json' does not match the log/),
    expect.stringMatching(/^op 61 of the backup was prepared on another checkpoint/),
  ]);
});

test("a cluster's clock that is far ahead neither prunes nor promises", async () => {
  const copy = copyOfBackup(folder);
  const ahead: BackupLink = {
    name: "ahead",
    trouble: "",
    async ask(question) {
      const answer = await link.ask(question);
      if (question.topic === Topic.state && answer !== null)
        answer.words[stateBody.word.time + 1]! += 1_000_000;
      return answer;
    },
  };
  await record(copy, { links: [ahead], keepMs: 30 * dayMs });
  const status = await statusOf(copy);
  expect(status.ranges).toMatchObject([{ first: { op: 0 } }]);
  expect(BigInt(status.latest.timestamp)).toBeLessThanOrEqual(now() + 1_000_000n);

  // The backup's own clock is as wrong, as in an embedded ledger.
  const clock = vi.spyOn(Date, "now").mockReturnValue(Date.now() + 40 * dayMs);
  await record(copy, { links: [ahead], keepMs: 30 * dayMs });
  clock.mockRestore();
  expect((await statusOf(copy)).ranges).toMatchObject([{ first: { op: 0 } }]);
  expect((await restore(copy, "--dry-run", `--until=${now()}`)).stderr).toMatch(/cannot restore/);
});

test("an old end does not make a lost segment look like a gap", async () => {
  const copy = copyOfBackup(folder);
  const { identity, segments } = await readCatalog(copy);
  const prepares = [
    ...(await readSegment(folderAt(copy), formatOf(identity).cluster, segments[0]!)),
  ];
  await storeEnd(
    { folder: folderAt(copy), identity },
    prepares.at(-1)!.position,
    segments[0]!.time,
    false,
  );
  rmSync(join(copy, segments[1]!.name));
  expect(await statusOf(copy)).toMatchObject({
    status: 1,
    problems: expect.arrayContaining([expect.stringMatching(/lacks ops/)]),
  });
});

async function fileHandles() {
  const handle = await open(import.meta.filename);
  await handle.close();
  return Object.getPrototypeOf(handle);
}

test("a file is synced before it gets its name, and its folder afterwards", async () => {
  const home = temporaryFolder();
  (await lockFolder(folderAt(home)))();
  const prototype = await fileHandles();
  const { sync } = prototype;
  const syncs: string[] = [];
  vi.spyOn(prototype, "sync").mockImplementation(async function (
    this: Awaited<ReturnType<typeof open>>,
  ) {
    const what = (await this.stat()).isFile() ? "file" : "folder";
    syncs.push(`${what}, ${existsSync(join(home, "a", "b")) ? "named" : "unnamed"}`);
    return sync.call(this);
  });
  await storeText(folderAt(home), "text", () => "a/b");
  expect(syncs).toEqual(["file, unnamed", "folder, unnamed", "folder, named"]);
});

test("a full disk ends the backup, but first --keep makes room", async () => {
  const copy = copyOfBackup(folder);
  const full = Object.assign(new Error("full"), { code: "ENOSPC", syscall: "write" });
  vi.spyOn(await fileHandles(), "write").mockRejectedValue(full);
  await expect(record(copy, { keepMs: 1 })).rejects.toThrow(/ENOSPC.*free some space/);
  expect(await statusOf(copy)).toMatchObject({ status: 0, bases: 1 });
});

test("a damaged journal fails a single run instead of holding it up", async () => {
  const { server, path } = await startFresh();
  const own = createClient({ cluster_id: 0n, replica_addresses: [`${server.port}`] });
  await new Written(1).open(own);
  own.destroy();
  const file = openSync(path, "r+");
  writeSync(
    file,
    "rot",
    new DataFileLayout(formatOf((await readCatalog(folder)).identity)).prepareAt(3) + 300,
  );
  closeSync(file);
  const direct = new NetworkLink(
    { host: "127.0.0.1", port: server.port },
    new Uint32Array(4),
    null,
  );
  while ((await direct.ask({ topic: Topic.state, level: levelLatest.number })) === null)
    await new Promise((resolve) => setTimeout(resolve, 10));
  await expect(record(temporaryFolder(), { links: [direct], patienceMs: 500 })).rejects.toThrow(
    /^no replica can read op 3 /,
  );
  direct.close();
  await server.stop();
});

test("the later transfers include imported ones, whose timestamps are older than their ops", async () => {
  const home = temporaryFolder();
  const ledger = await openLedger(join(home, "ledger"));
  const common = { ledger: 1, code: 1 };
  await ledger.createAccounts(
    [1n, 2n].map((id) => ({ id, timestamp: id, flags: AccountFlags.imported, ...common })),
  );
  const transfer = (id: bigint) => ({
    id,
    debit_account_id: 1n,
    credit_account_id: 2n,
    amount: 1n,
    ...common,
  });
  const imported = (id: bigint) => ({
    ...transfer(id),
    timestamp: id,
    flags: TransferFlags.imported,
  });
  await ledger.createTransfers([imported(10n)]);
  const { timestamp } = await ledger.backup(join(home, "backup"));
  await ledger.createTransfers([imported(11n), imported(12n)]);
  await ledger.createTransfers([transfer(13n)]);
  await ledger.backup(join(home, "backup"));
  await ledger.close();
  const later = join(home, "later.jsonl");
  expect(
    (await restore(join(home, "backup"), `--until=${timestamp}`, `--later-transfers=${later}`))
      .stderr,
  ).toBe("");
  const rows = readFileSync(later, "utf8").trim().split("\n");
  expect(rows.map((row) => JSON.parse(row).id)).toEqual(["11", "12", "13"]);
});
