/** Backups of an embedded ledger, and what restore, status and verify say when their files are not as written. */

import { execFileSync } from "node:child_process";
import {
  copyFileSync,
  mkdirSync,
  readdirSync,
  renameSync,
  rmSync,
  statSync,
  truncateSync,
} from "node:fs";
import { basename, join } from "node:path";
import { afterAll, beforeAll, describe, expect, onTestFinished, test, vi } from "vitest";
import { readCatalog } from "../../src/backup/catalog.ts";
import { planRestore } from "../../src/backup/plan.ts";
import { prune } from "../../src/backup/prune.ts";
import { type BackupResult, type Ledger, openLedger } from "../../src/embedded/index.ts";
import { pacioliHere } from "../support/processes/command-here.ts";
import { cleanUp, copyDataFile, temporaryFolder } from "../support/processes/server.ts";
import { nightlyTest } from "../support/sweeps.ts";
import { copyOfBackup, expectRestores, filesOf, flip, statusOf } from "./backups.ts";
import { Written } from "./written.ts";

/** It has a file id of its own, and the 64 journal slots of a development file. */
async function newLedger(): Promise<Ledger> {
  const path = join(temporaryFolder(), "ledger.pacioli");
  expect((await pacioliHere(["format", "--cluster=0", "--development", path])).status).toBe(0);
  return openLedger(path);
}

/** Three calls without a gap. `gapped` is that, then a gap, then two more calls. */
async function record(seed: number) {
  const home = temporaryFolder();
  const written = new Written(seed);
  const ledger = await newLedger();
  const folder = join(home, "backup");
  await written.open(ledger);
  const results: BackupResult[] = [];
  const backUpAfter = async (batches: number, target = folder, size = 40) => {
    await written.write(ledger, batches, size);
    results.push(await ledger.backup(target));
  };
  await written.write(ledger, 3, 8189);
  for (const batches of [50, 10, 10]) await backUpAfter(batches);
  const gapped = copyOfBackup(folder);
  for (const batches of [100, 5]) await backUpAfter(batches, gapped, 2);
  await ledger.close();
  return { written, folder, gapped, results };
}

let own: Awaited<ReturnType<typeof record>>;
/** The same ops of another ledger with the same cluster id. */
let other: typeof own;
beforeAll(async () => {
  [own, other] = await Promise.all([record(1), record(2)]);
});
afterAll(cleanUp);

/** What `restore` says. It must fail, and write nothing. */
async function refusal(folder: string, ...args: string[]): Promise<string> {
  const target = temporaryFolder();
  const before = statSync(target, { bigint: true }).mtimeNs;
  const { status, stdout, stderr } = await pacioliHere([
    "restore",
    `--from=${folder}`,
    ...args,
    join(target, "new"),
  ]);
  expect([status, stdout, statSync(target, { bigint: true }).mtimeNs]).toEqual([1, "", before]);
  return stderr;
}

test("each call makes its moment restorable, and copies only what has changed", async () => {
  const { written, folder, gapped, results } = own;
  const [first, second, , afterGap] = results;
  expect(first!.timestamp).toBeGreaterThanOrEqual(written.batches[52]!.time);
  expect(second!.writtenBytes).toBeLessThan(10 * 6000);
  // The transfers of the three full batches, at least, are not copied again. Packed, each takes over 64 bytes.
  expect(afterGap!.writtenBytes).toBeLessThan(first!.writtenBytes - 3 * 8189 * 64);
  await expectRestores(folder, written, first!.timestamp);
  await expectRestores(gapped, written, results.at(-1)!.timestamp);
  expect(await statusOf(gapped, "verify")).toMatchObject({ status: 0, gaps: 1, problems: [] });
});

test("verify says how far an old copy reaches, and that a backup has gaps", async () => {
  const verdictOf = async (folder: string) => {
    const { status, stdout } = await pacioliHere(["backup", "verify", folder]);
    expect(status).toBe(0);
    return stdout.trim().split(" ops: ").at(-1);
  };
  const reachOf = async (folder: string) => {
    const { latest } = await statusOf(folder);
    return `the backup is intact up to ${latest.time} (op ${latest.op}), 3 days ago`;
  };
  const clock = vi.spyOn(Date, "now").mockReturnValue(Date.now() + 3.5 * 86_400_000);
  onTestFinished(() => clock.mockRestore());
  expect(await verdictOf(own.folder)).toBe(await reachOf(own.folder));
  expect(await verdictOf(own.gapped)).toBe(`${await reachOf(own.gapped)}, but has 1 gap`);
});

test("a restored file opens as a ledger with the latest transfers", async () => {
  const path = join(temporaryFolder(), "restored.pacioli");
  const { stdout, stderr } = await pacioliHere(["restore", `--from=${own.folder}`, path]);
  expect(stdout, stderr).toMatch(/^restored .*replica 0 of 1/);
  expect(statSync(path).mode & 0o777).toBe(0o600);
  const ledger = await openLedger(path);
  await own.written.expectAt(ledger, own.results[2]!.timestamp);
  await expect(ledger.backup(own.folder)).rejects.toThrow(/has another history/);
  await ledger.close();
});

test("a restore to an op ends at that op, also at the edges of segments", async () => {
  const catalog = await readCatalog(own.folder);
  for (const op of catalog.segments.flatMap(({ first, op }) => [first - 1, first, op])) {
    expect((await planRestore(catalog, { op }, () => {})).last.op).toBe(op);
  }
});

test("a gap is shown, and no moment in it or outside the backup is restored", async () => {
  const { written, gapped, results } = own;
  expect((await pacioliHere(["backup", "status", gapped])).stdout).toMatch(
    /^restorable .*\nGAP .*\nrestorable /m,
  );
  for (const time of [
    written.batches[0]!.time,
    results[2]!.timestamp + 1n,
    results.at(-1)!.timestamp + 1n,
  ]) {
    expect(await refusal(gapped, `--until=${time}`)).toMatch(
      /cannot restore 20.*; give another --until, such as 20/,
    );
  }
  expect(await refusal(gapped, "--until=100")).toMatch(
    /cannot restore op 100, because that is in a gap; .* op \d+ or op \d+\./,
  );
  expect(await refusal(gapped, "--until=2026-12-01 10:00")).toMatch(
    /--until must be a time with a zone/,
  );
});

test("a log after a gap without its base does not pass for the latest state", async () => {
  const copy = copyOfBackup(own.gapped);
  rmSync(filesOf(copy, "bases").at(-1)!);
  expect(await statusOf(copy)).toMatchObject({ status: 1, gaps: 1, ranges: [{}] });
  expect(await refusal(copy)).toMatch(
    /cannot restore its latest ops\. To go back to .* give --until=\d+/,
  );
});

function exchange([one, another]: string[]): void {
  renameSync(one!, `${one}.tmp`);
  renameSync(another!, one!);
  renameSync(`${one}.tmp`, another!);
}

/** Puts the other ledger's file of that kind and position in place of this one's, with this backup's id in its name. */
function borrow(copy: string, kind: "bases" | "ends" | "log", index: number): void {
  const [mine, theirs] = [copy, other.folder].map((folder) => filesOf(folder, kind).at(index)!);
  rmSync(mine!);
  copyFileSync(
    theirs!,
    join(mine!, "..", basename(mine!).slice(0, 20) + basename(theirs!).slice(20)),
  );
}

const retimed = (path: string): void =>
  renameSync(
    path,
    path.replace(/-(\d{19})-/, (_, time) => `-${BigInt(time) + 5n}-`),
  );

describe("before anything is written, restore reports", () => {
  const digest = /does not match its digest/;
  const size = /has the wrong size/;
  const anyOf = /has the wrong size|does not match its digest/;
  // The last column: whether `status`, which reads only names, sizes and bases, sees it too.
  test.each<[string, (copy: string) => void, RegExp, boolean]>([
    ["a damaged segment", (copy) => flip(filesOf(copy, "log")[1]!), digest, false],
    ["a damaged pack", (copy) => flip(filesOf(copy, "blocks")[0]!), digest, false],
    ["a damaged base", (copy) => flip(filesOf(copy, "bases")[0]!), digest, true],
    ["a truncated segment", (copy) => truncateSync(filesOf(copy, "log").at(-1)!, 256), size, true],
    ["a truncated pack", (copy) => truncateSync(filesOf(copy, "blocks")[1]!, 0), size, true],
    ["a missing segment", (copy) => rmSync(filesOf(copy, "log")[1]!), /lacks ops \d+ to \d+/, true],
    ["a missing first segment", (copy) => rmSync(filesOf(copy, "log")[0]!), /lacks ops/, true],
    ["a missing last segment", (copy) => rmSync(filesOf(copy, "log").at(-1)!), /lacks ops/, true],
    ["a missing pack", (copy) => rmSync(filesOf(copy, "blocks")[0]!), /\.pack' is missing/, true],
    ["a missing base", (copy) => rmSync(filesOf(copy, "bases")[0]!), /has no complete base/, true],
    ["exchanged segments", (copy) => exchange(filesOf(copy, "log")), anyOf, true],
    ["exchanged packs", (copy) => exchange(filesOf(copy, "blocks")), anyOf, true],
    ["a renamed segment", (copy) => retimed(filesOf(copy, "log")[1]!), /was renamed/, false],
    ["a renamed base", (copy) => retimed(filesOf(copy, "bases")[0]!), /was renamed/, true],
    ["a renamed end", (copy) => retimed(filesOf(copy, "ends")[0]!), /was renamed/, false],
    [
      "another ledger's segment",
      (copy) => borrow(copy, "log", -2),
      /is from another backup/,
      false,
    ],
    ["another ledger's base", (copy) => borrow(copy, "bases", 0), /it is another ledger/, true],
    [
      "a pipe in place of a base",
      (copy) => {
        const [path] = filesOf(copy, "bases");
        rmSync(path!);
        execFileSync("mkfifo", [path!]);
      },
      /is not a regular file/,
      true,
    ],
    [
      "a huge base",
      (copy) => truncateSync(filesOf(copy, "bases")[0]!, 2 ** 36),
      /is too large/,
      true,
    ],
  ])("%s", async (_, change, message, isListed) => {
    const copy = copyOfBackup(own.folder);
    change(copy);
    expect(await refusal(copy)).toMatch(message);
    expect((await statusOf(copy)).status).toBe(isListed ? 1 : 0);
    expect((await statusOf(copy, "verify")).status).toBe(1);
    rmSync(copy, { recursive: true });
  });

  test("damage after the moment, unless the later transfers are not wanted", async () => {
    const copy = copyOfBackup(own.folder);
    flip(filesOf(copy, "log").at(-1)!);
    const until = `--until=${own.written.batches[55]!.time}`;
    expect(await refusal(copy, until)).toMatch(/cannot be listed; .* --later-transfers=none/);
    const path = join(temporaryFolder(), "new");
    const result = await pacioliHere([
      "restore",
      `--from=${copy}`,
      until,
      "--later-transfers=none",
      path,
    ]);
    expect(result.stdout, result.stderr).toMatch(/^restored /);
  });
});

describe("pruning", () => {
  const { signal } = new AbortController();

  nightlyTest(
    "keeps the books from before a gap until the base after it is old enough",
    async () => {
      const { written, results } = own;
      const copy = copyOfBackup(own.gapped);
      const latest = results.at(-1)!.timestamp;
      const back = written.batches.at(-1)!.time - (await readCatalog(copy)).bases.at(-1)!.time + 1n;
      expect(await prune(await readCatalog(copy), back, signal)).toBe(0);
      const { sizeBytes } = await statusOf(copy);
      expect(await prune(await readCatalog(copy), back - 1n, signal)).toBeGreaterThan(3);
      const verified = await statusOf(copy, "verify");
      expect(verified).toMatchObject({
        status: 0,
        gaps: 0,
        bases: 1,
        latest: { timestamp: `${latest}` },
      });
      expect(verified.sizeBytes).toBeLessThan(sizeBytes);
      await expectRestores(copy, written, results[3]!.timestamp);
    },
  );

  test("removes nothing if what would remain is damaged or incomplete", async () => {
    const added = (copy: string) => {
      const before = new Set(filesOf(own.folder, "blocks").map((path) => basename(path)));
      return filesOf(copy, "blocks").find((path) => !before.has(basename(path)))!;
    };
    for (const change of [
      (copy: string) => flip(added(copy)),
      (copy: string) => rmSync(filesOf(copy, "log").at(-1)!),
    ]) {
      const copy = copyOfBackup(own.gapped);
      change(copy);
      const before = readdirSync(copy, { recursive: true });
      const result = await prune(await readCatalog(copy), 1n, signal).catch(
        (error) => error.message,
      );
      expect(`${result}`).toMatch(/^0$|does not match its digest/);
      expect(readdirSync(copy, { recursive: true })).toEqual(before);
    }
  });
});

describe("ledger.backup", () => {
  let ledger: Ledger;
  const written = new Written(3);
  beforeAll(async () => {
    ledger = await newLedger();
    await written.open(ledger);
    await written.write(ledger, 45);
  });

  test("works during writes, and twice at once", async () => {
    const folders = [0, 1].map(() => join(temporaryFolder(), "a", "b"));
    const before = written.batches.at(-1)!.time;
    const [, ...results] = await Promise.all([
      written.write(ledger, 70),
      ...folders.map((to) => ledger.backup(to)),
    ]);
    for (const [index, { timestamp }] of results.entries()) {
      expect(timestamp).toBeGreaterThanOrEqual(before);
      await expectRestores(folders[index]!, written, timestamp);
    }
  });

  test("refuses a folder with other files, another ledger's backup, and what is no path", async () => {
    const used = temporaryFolder();
    mkdirSync(join(used, "photos"));
    await expect(ledger.backup(used)).rejects.toThrow(/holds other files/);
    expect(readdirSync(used)).toEqual(["photos"]);
    await expect(ledger.backup(copyOfBackup(own.folder))).rejects.toThrow(/it is another ledger/);
    await expect(ledger.backup(7 as never)).rejects.toThrow(TypeError);
  });

  test("refuses to continue with an older copy of the file, wherever its log has got to", async () => {
    const home = temporaryFolder();
    const [path, copy, folder] = ["ledger", "copy", "backup"].map((name) => join(home, name)) as [
      string,
      string,
      string,
    ];
    let id = 0n;
    const add = (to: Ledger) => to.createAccounts([{ id: ++id, ledger: 1, code: 1 }]);
    const first = await openLedger(path);
    await add(first);
    await first.close();
    copyDataFile(path, copy);
    const [original, older] = [await openLedger(path), await openLedger(copy)];
    for (const to of [original, original, older]) await add(to);
    await original.backup(folder);
    // Behind the backup, level with it, and ahead of it.
    for (let count = 0; count < 3; count += 1) {
      await expect(older.backup(folder)).rejects.toThrow(/does not continue the one in/);
      await add(older);
    }
    await Promise.all([original.close(), older.close()]);
  });

  test("fails when the ledger is closed, or in memory", async () => {
    const running = expect(ledger.backup(temporaryFolder())).rejects.toThrow(/closed/);
    await new Promise((resolve) => setImmediate(resolve));
    await ledger.close();
    await running;
    await expect(ledger.backup(temporaryFolder())).rejects.toThrow(/closed/);
    const inMemory = await openLedger(":memory:");
    await expect(inMemory.backup(temporaryFolder())).rejects.toThrow(/in memory/);
    await inMemory.close();
  });
});
