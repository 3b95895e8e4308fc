/** Joining the segments of a trickle: beside readers and copies, and with crashes, damage and full disks. */
import { copyFileSync, readdirSync, readFileSync, renameSync, rmSync, truncateSync } from "node:fs";
import { dirname, join } from "node:path";
import { afterAll, beforeAll, describe, expect, test } from "vitest";
import { type Catalog, readCatalog } from "../../src/backup/catalog.ts";
import type { Files } from "../../src/backup/host.ts";
import { groupsOf, JoinRound } from "../../src/backup/join.ts";
import { storeNote } from "../../src/backup/notes.ts";
import { aroundDamage, planRestore } from "../../src/backup/plan.ts";
import { prune } from "../../src/backup/prune.ts";
import type { RecorderOptions } from "../../src/backup/recorder.ts";
import { folderAt, systemHost } from "../../src/backup/system-host.ts";
import { verifyBackup } from "../../src/backup/verify.ts";
import { Progress } from "../../src/cli/progress.ts";
import { levelServed } from "../../src/core/format-level.ts";
import { Prng } from "../../src/core/prng.ts";
import { recorderLink } from "../../src/embedded/backup.ts";
import { backupAccess } from "../../src/embedded/engine.ts";
import { type Ledger, openLedger } from "../../src/embedded/index.ts";
import { withBackupLedger } from "../../src/tools/restore/open-backup.ts";
import { lastRelease, releasedMain } from "../releases/released.ts";
import { File, FileSystem, systemError } from "../simulator/backup/file-system.ts";
import { Loop } from "../simulator/backup/loop.ts";
import { Process } from "../simulator/backup/process.ts";
import { rsync } from "../simulator/backup/rsync.ts";
import { cleanUp, pacioli, temporaryFolder } from "../support/processes/server.ts";
import { copyOfBackup, expectRestores, filesOf, flip, recorderOf, statusOf } from "./backups.ts";
import { age, hourMs, splitLog, withClock } from "./trickle.ts";
import { Written } from "./written.ts";

const written = new Written(5);
const quiet = (): void => {};
/** A file per op, for three hours across a midnight, with two bases. */
const split = join(temporaryFolder(), "backup");
/** The same with the joined segments beside their parts. */
let doubled: string;
let ledger: Ledger;
let original: Catalog;

async function backUp(path: string, options: Partial<RecorderOptions> = {}): Promise<string> {
  const { links } = recorderLink(backupAccess.get(ledger)!);
  const { recorder, logged } = recorderOf(path, links, { baseEveryMs: 2 ** 50, ...options });
  expect(await recorder.run()).toBe(true);
  return logged.join("\n");
}

beforeAll(async () => {
  const clock = { ms: Date.UTC(2020, 0, 1, 22) };
  await withClock(clock, async () => {
    // The last release verifies this backup.
    ledger = await openLedger(join(temporaryFolder(), "ledger.pacioli"), {
      levelMax: levelServed.number,
    });
    await written.open(ledger);
    await backUp(split);
    // Enough ops for a second checkpoint.
    await written.write(ledger, 17, 3);
    for (let count = 0; count < 30; count += 1, clock.ms += hourMs / 10)
      await written.write(ledger, 1, 3);
  });
  await backUp(split, { baseEveryMs: 0 });
  await splitLog(split);
  original = await readCatalog(split);
  expect(original.bases).toHaveLength(2);
  doubled = copyOfBackup(split);
  await backUp(doubled);
});

afterAll(async () => {
  await ledger.close();
  await cleanUp();
});

const opsOf = ({ ranges }: Catalog) => ranges.map(({ first, last }) => [first.op, last.op]);
/** Without a new ledger's own ops, which are dated 1970. */
const datedFiles = (path: string) => filesOf(path, "log").filter((name) => name.includes("/2020-"));
const withFiles = (path: string, files: Partial<Files>) =>
  folderAt(path, { ...systemHost, files: { ...systemHost.files, ...files } });
const lastJoined = async (path: string) =>
  join(path, (await readCatalog(path)).runs[0]!.segments.at(-1)!.name);

async function joinAtOnce(place: Parameters<typeof readCatalog>[0]): Promise<void> {
  await new JoinRound(await readCatalog(place), () => true).join(hourMs);
  await new JoinRound(await readCatalog(place), () => true).removeParts(0);
}

async function backUpLater(path: string): Promise<string> {
  age(filesOf(path, "log"));
  return backUp(path);
}

test("each hour becomes one file, its parts stay for an hour, and the log is unchanged", async () => {
  const copy = copyOfBackup(doubled);
  await backUp(copy);
  expect(datedFiles(copy)).toHaveLength(datedFiles(split).length + 3);
  await backUpLater(copy);
  expect(datedFiles(copy)).toHaveLength(3);
  const logOf = (path: string) =>
    Buffer.concat(filesOf(path, "log").map((file) => readFileSync(file)));
  expect(logOf(copy).equals(logOf(split))).toBe(true);
  // Around the edge between two joined segments.
  const moments = original.segments.slice(-12, -9).flatMap(({ op, time }) => [{ op }, { time }]);
  const catalogs = [await readCatalog(doubled), await readCatalog(copy)];
  for (const until of moments) {
    const { last } = await planRestore(original, until, quiet);
    for (const catalog of catalogs)
      expect((await planRestore(catalog, until, quiet)).last).toEqual(last);
  }
  for (const path of [doubled, copy]) {
    const { stdout, stderr } = pacioli(
      ["backup", "verify", path],
      undefined,
      releasedMain(lastRelease),
    );
    expect(stdout, stderr).toContain("the backup is intact");
  }
});

test("a joined segment of more prepares than a turn takes is checked in turns, and all its parts go", async () => {
  const copy = copyOfBackup(doubled);
  let turns = 0;
  const sleep = async () => void turns++;
  const catalog = await readCatalog(folderAt(copy, { ...systemHost, sleep }));
  const round = new JoinRound(catalog, () => true);
  Object.assign(round, { preparesPerTurn: 4 });
  await round.removeParts(0);
  // Each of the three hours has ten prepares or more.
  expect(turns).toBeGreaterThanOrEqual(3 * 2);
  expect(datedFiles(copy)).toHaveLength(3);
});

test("a group ends at a large segment, an overlap, its own size limit and the given time", () => {
  const groups = (...files: [first: number, op: number, mebibytes: number][]) =>
    groupsOf(
      files.map(([first, op, size]) => ({
        name: "",
        digest: "",
        first,
        op,
        time: BigInt(op),
        size: size * 2 ** 20,
      })),
      20n,
    ).map((parts) => `${parts[0]!.first}-${parts.at(-1)!.op}`);
  expect(groups([1, 1, 1], [2, 2, 4], [3, 3, 1], [4, 5, 1], [5, 6, 1], [7, 7, 1])).toEqual([
    "3-5",
    "5-7",
  ]);
  const many = Array.from({ length: 25 }, (_, at): [number, number, number] => [at + 1, at + 1, 3]);
  expect(groups(...many)).toEqual(["1-10", "11-19"]);
});

describe("a reader whose segments are joined meanwhile", () => {
  test("restores its moment, and goes no further than its listing", async () => {
    const copy = copyOfBackup(split);
    const { time } = written.batches[30]!;
    const plan = await planRestore(await readCatalog(copy), { time }, quiet);
    const newest = datedFiles(copy).at(-1)!;
    for (const path of [newest, ...filesOf(copy, "ends")]) renameSync(path, `${path}.later`);
    const earlier = await readCatalog(copy);
    renameSync(`${newest}.later`, newest);
    await joinAtOnce(copy);
    expect((await planRestore(earlier, null, quiet)).last.op).toBe(original.opKnown - 1);
    const progress = new Progress({ out() {}, error() {}, interactive: false });
    await withBackupLedger(plan, join(temporaryFolder(), "restored"), progress, (restored) =>
      written.expectAt(restored, time),
    );
  });

  test.each(["before", "after"])(
    "verifies what it listed %s the joined files came",
    async (when) => {
      const copy = copyOfBackup(when === "before" ? split : doubled);
      const catalog = await readCatalog(copy);
      await joinAtOnce(copy);
      const verified = await verifyBackup(catalog, join(temporaryFolder(), "scratch"), quiet);
      expect(verified).toMatchObject({ problems: [], opsReplayed: original.opKnown });
    },
  );

  test.each([
    ["before", 2],
    ["after", 1],
  ])("misses nothing that it listed %s the joined files came", async (when, expected) => {
    const copy = copyOfBackup(when === "before" ? split : doubled);
    let listings = 0;
    const list = async (path: string) => {
      if (path.endsWith("notes") && ++listings === 1) await joinAtOnce(copy);
      return readdirSync(path);
    };
    const catalog = await readCatalog(withFiles(copy, { list }));
    expect([catalog.problems, opsOf(catalog), listings]).toEqual([[], opsOf(original), expected]);
  });

  test("reports a segment that three listings name, but that is never there", async () => {
    const copy = copyOfBackup(split);
    const gone = datedFiles(copy)[5]!;
    let listings = 0;
    const list = async (path: string) => {
      if (path.endsWith("notes")) listings += 1;
      return systemHost.files.list(path);
    };
    const stat = (path: string) => (path === gone ? null : systemHost.files.stat(path));
    const catalog = await readCatalog(withFiles(copy, { list, stat }));
    expect([catalog.problems.length > 0, catalog.ranges.length, listings]).toEqual([true, 2, 3]);
  });
});

describe("damage", () => {
  const healthy = { status: 0, gaps: 0, losses: [] };

  test("in a part is never joined, and holds up no other hour", async () => {
    const copy = copyOfBackup(split);
    flip(datedFiles(copy)[5]!);
    const round = new JoinRound(await readCatalog(copy), () => true);
    await round.join(hourMs);
    expect(round.obstacles).toMatchObject([{ damaged: expect.any(String) }]);
    expect(datedFiles(copy)).toHaveLength(datedFiles(split).length + 2);
    expect(await backUp(copy, { scrubBytesPerSecond: 0 })).toMatch(/copied ops \d+ to \d+ again/);
    expect(await statusOf(copy, "verify")).toMatchObject(healthy);
  });

  test("in a joined segment keeps its parts, which restore and replace it", async () => {
    const copy = copyOfBackup(doubled);
    flip(await lastJoined(copy));
    await joinAtOnce(copy);
    expect(datedFiles(copy)).toHaveLength(3 + 10);
    const plan = await aroundDamage(await readCatalog(copy), (sound) =>
      planRestore(sound, null, quiet),
    );
    expect(plan.last.op).toBe(original.opKnown);
    expect(await backUp(copy)).toContain("joined 10 files");
    expect(await statusOf(copy, "verify")).toMatchObject(healthy);
  });

  test.each(["EIO", "EACCES", "EMFILE", "ENOENT", "ESTALE"])(
    "or any other failure to read a joined segment back keeps its parts: %s",
    async (code) => {
      const copy = copyOfBackup(doubled);
      const unreadable = await lastJoined(copy);
      const open: Files["open"] = (path, purpose) =>
        path === unreadable
          ? Promise.reject(systemError(code, "open", path))
          : systemHost.files.open(path, purpose);
      const round = new JoinRound(await readCatalog(withFiles(copy, { open })), () => true);
      await round.removeParts(0);
      expect(round.obstacles).toHaveLength(1);
      expect(datedFiles(copy)).toHaveLength(3 + 10);
    },
  );

  test("in a part that is joined already is reported, and goes with the part", async () => {
    const copy = copyOfBackup(doubled);
    flip(datedFiles(copy).at(-1)!);
    truncateSync(datedFiles(copy).at(-2)!, 7);
    expect((await statusOf(copy, "verify")).problems).toHaveLength(2);
    await backUpLater(copy);
    expect(await statusOf(copy)).toMatchObject(healthy);
  });

  test("removes no file whose bytes the joined segment lacks", async () => {
    const copy = copyOfBackup(doubled);
    const part = datedFiles(copy).at(-1)!;
    const stranger = part.replace(/\w{64}\.log$/, `${"0".repeat(64)}.log`);
    copyFileSync(part, stranger);
    await joinAtOnce(copy);
    expect(datedFiles(copy).slice(3)).toEqual([stranger]);
  });

  test("leaves a hole as it is", async () => {
    const copy = copyOfBackup(split);
    rmSync(datedFiles(copy)[5]!);
    const before = await readCatalog(copy);
    await joinAtOnce(copy);
    const after = await readCatalog(copy);
    expect([after.problems, opsOf(after)]).toEqual([before.problems, opsOf(before)]);
    expect(datedFiles(copy)).toHaveLength(4);
  });
});

test("--keep leaves the joined segment in which the oldest base lies", async () => {
  const copy = copyOfBackup(doubled);
  await prune(await readCatalog(copy), 1n, new AbortController().signal);
  await backUpLater(copy);
  const catalog = await readCatalog(copy);
  const base = original.bases[1]!;
  expect([catalog.problems, opsOf(catalog)]).toEqual([[], [[base.op, original.opKnown]]]);
  expect(catalog.segments.filter(({ first }) => first <= base.op)).toHaveLength(1);
  await expectRestores(copy, written, written.batches.at(-1)!.time);
});

describe("a disk", () => {
  test("that is nearly full joins nothing, and one with some room a part at a time", async () => {
    const copy = copyOfBackup(split);
    const withRoom = (bytes: number) => ({
      folder: withFiles(copy, { freeBytes: async () => bytes }),
    });
    expect(await backUp(copy, withRoom(1000))).toMatch(/^cannot join .* nearly full/);
    const logBytes = original.segments.reduce((sum, { size }) => sum + size, 0);
    for (let runs = 0; runs < 2; runs += 1) await backUp(copy, withRoom(10 * logBytes - 100));
    expect(datedFiles(copy)).toHaveLength(datedFiles(split).length + 2);
  });

  test("that fills during a join gets its room back, and the backup succeeds", async () => {
    const copy = copyOfBackup(split);
    const rename = async (from: string, to: string) => {
      if (to.includes("2020-01-02")) throw systemError("EDQUOT", "rename", to);
      renameSync(from, to);
    };
    expect(await backUp(copy, { folder: withFiles(copy, { rename }) })).toMatch(
      /cannot join .*EDQUOT/,
    );
    expect(datedFiles(copy)).toHaveLength(2 + 10);
    expect(readdirSync(join(copy, "unfinished"))).toEqual([]);
  });

  test("that has no room for the log loses the parts at once", async () => {
    const copy = copyOfBackup(doubled);
    const rename = (to: string) => Promise.reject(systemError("ENOSPC", "rename", to));
    await expect(backUp(copy, { folder: withFiles(copy, { rename }) })).rejects.toThrow("ENOSPC");
    expect(datedFiles(copy)).toHaveLength(3);
  });
});

test.each([
  ["rename", "EACCES"],
  ["rename", "EXDEV"],
  ["remove", "EPERM"],
  ["remove", "EROFS"],
] as const)(
  "a past day that refuses to %s with %s holds up neither the backup nor the next day",
  async (call, code) => {
    const copy = copyOfBackup(split);
    const refusing = async (from: string, to = from) => {
      if (to.includes("2020-01-01")) throw systemError(code, call, to);
      await systemHost.files[call](from, to);
    };
    const folder = withFiles(copy, { [call]: refusing });
    await backUp(copy, { folder });
    age(filesOf(copy, "log"));
    expect(await backUp(copy, { folder })).toMatch(new RegExp(`cannot join .*${code}`));
    expect(datedFiles(copy).filter((name) => name.includes("2020-01-02"))).toHaveLength(1);
    expect(opsOf(await readCatalog(copy))).toEqual(opsOf(original));
  },
);

describe("on a simulated disk", () => {
  const path = "/backup";
  const folderOn = (disk: FileSystem) => ({
    path,
    host: new Process(new Loop(), disk, new Prng(1)),
  });

  function diskWith(folder: string): FileSystem {
    const disk = new FileSystem();
    disk.makeFolder(`${path}/unfinished`);
    const files = (["bases", "blocks", "ends", "log"] as const).flatMap((kind) =>
      filesOf(folder, kind),
    );
    for (const file of [join(folder, "backup.json"), ...files]) {
      const name = file.replace(folder, path);
      disk.makeFolder(dirname(name));
      disk.create(name, new File()).bytes = readFileSync(file);
      for (let at = name; at !== "/"; at = dirname(at)) disk.sync(disk.find(at)!);
    }
    disk.sync(disk.find("/")!);
    return disk;
  }

  async function expectWhole(disk: FileSystem): Promise<void> {
    const catalog = await readCatalog(folderOn(disk));
    expect([catalog.problems, opsOf(catalog)]).toEqual([[], opsOf(original)]);
  }

  test("a power loss at any change loses nothing, and the next round ends with the same files", async () => {
    const disk = diskWith(split);
    const folder = folderOn(disk);
    const random = new Prng(2);
    const crashed: FileSystem[] = [];
    folder.host.operationUs = 1;
    folder.host.onOperation = (syscall) => {
      if (["write", "fsync", "rename", "unlink"].includes(syscall))
        crashed.push(disk.dependable(), disk.afterPowerLoss(random));
      return false;
    };
    await folder.host.loop.run(joinAtOnce(folder));
    const logOn = (one: FileSystem) => one.filesBelow(`${path}/log`).sort();
    expect(logOn(disk).filter((name) => name.includes("/2020-"))).toHaveLength(3);
    for (const left of crashed) {
      await expectWhole(left);
      for (const draft of left.filesBelow(`${path}/unfinished`)) left.remove(draft);
      await joinAtOnce(folderOn(left));
      expect(logOn(left)).toEqual(logOn(disk));
    }
  });

  test("a joined segment that is intact only in the page cache keeps its parts, and is written again", async () => {
    const disk = diskWith(doubled);
    const folder = folderOn(disk);
    const joined = (await readCatalog(folder)).runs[0]!.segments.at(-1)!;
    const file = disk.find(`${path}/${joined.name}`) as File;
    file.cached = file.bytes;
    file.bytes = file.synced = new Uint8Array(file.bytes.length);
    const round = new JoinRound(await readCatalog(folder), () => true);
    await round.removeParts(0);
    expect(round.obstacles).toMatchObject([{ damaged: joined.digest }]);
    // A survey must confirm the note, or the segment would count as sound again.
    await storeNote(await readCatalog(folder), "damaged", joined.digest);
    await joinAtOnce(folder);
    expect(disk.filesBelow(`${path}/log`).filter((name) => name.includes("/2020-"))).toHaveLength(
      3,
    );
    disk.losePower(new Prng(3));
    expect((await planRestore(await readCatalog(folder), null, quiet)).last.op).toBe(
      original.opKnown,
    );
  });

  test("a copy that deletes last is whole wherever it is interrupted", async () => {
    const [from, to] = [diskWith(split), diskWith(split)];
    await joinAtOnce(folderOn(from));
    for (const _ of rsync({ from, to, path, deletes: "after" })) await expectWhole(to);
    expect(to.filesBelow(path).sort()).toEqual(from.filesBelow(path).sort());
  });

  test("a first copy is whole although parts vanish under it", async () => {
    const [from, to] = [diskWith(doubled), new FileSystem()];
    for (const _ of rsync({ from, to, path, deletes: "after" }))
      if (to.find(path) !== undefined) await joinAtOnce(folderOn(from));
    await expectWhole(to);
  });
});
