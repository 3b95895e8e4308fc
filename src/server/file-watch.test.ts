// @module-tag quick
import {
  closeSync,
  mkdirSync,
  mkdtempSync,
  openSync,
  readdirSync,
  readFileSync,
  renameSync,
  rmSync,
  utimesSync,
  writeFileSync,
  writeSync,
} from "node:fs";
import { tmpdir } from "node:os";
import { dirname, join } from "node:path";
import { afterEach, beforeEach, expect, test, vi } from "vitest";
import { has, needs } from "../../test/support/systems.ts";
import { checkPageCache } from "../native/system/page-cache.ts";
import { savedCopyText } from "../native/system/saved-copy.ts";
import { FileWatch } from "./file-watch.ts";

vi.mock("../native/system/page-cache.ts", { spy: true });

/** Ticks between two looks, and for how long the same alarm is not repeated. */
const look = 1000;
const repeat = 6000;

let folder: string;
let path: string;
let fd: number;
let said: string[];
let watch: FileWatch;

beforeEach(() => {
  folder = mkdtempSync(join(tmpdir(), "pacioli-watch-"));
  path = join(folder, "0.pacioli");
  writeFileSync(path, "the books");
  fd = openSync(path, "r+");
  said = [];
  watch = new FileWatch(path, fd, true, (level, text) => said.push(`${level} ${text}`));
});
afterEach(() => {
  closeSync(fd);
  rmSync(folder, { recursive: true, force: true });
});

/** What is said meanwhile. */
function pass(ticks: number): string[] {
  const before = said.length;
  for (let tick = 0; tick < ticks; tick += 1) watch.tick();
  return said.slice(before);
}

test("a volume that fails even fstat ends neither the checks nor the stop", async () => {
  watch = new FileWatch(path, 2 ** 30, true, (_, text) => said.push(text));
  pass(look);
  await watch.save();
  expect(said).toEqual([]);
});

test("a file that stays where it is, is written to and grows is no news, also at the end", async () => {
  writeFileSync(path, "more of the books");
  expect(pass(3 * repeat)).toEqual([]);
  await watch.save();
  expect(said).toEqual([]);
  expect(readdirSync(folder)).toEqual(["0.pacioli"]);
});

test(
  "a deleted file is reported every minute, and saved at the end",
  needs("removalOfOpenFiles"),
  async () => {
    pass(look);
    rmSync(path);
    const [alarm, ...more] = pass(look);
    expect(alarm).toMatch(/^error '.*0\.pacioli' was deleted while in use: .*SIGTERM.*\.saved-/);
    expect(more).toEqual([]);
    expect(pass(repeat)).toEqual([alarm]);

    // Another file that has got the name is not touched.
    writeFileSync(path, "new books");
    await watch.save();
    expect(readFileSync(path, "utf8")).toBe("new books");
    const saved = readdirSync(folder).filter((name) => name !== "0.pacioli");
    expect(saved).toHaveLength(1);
    expect(readFileSync(join(folder, saved[0]!), "utf8")).toBe("the books");
    expect(said.at(-1)).toContain(`rename '${join(folder, saved[0]!)}' to '${path}'`);
  },
);

test(
  "in a program that ends as it likes, the alarm says how to copy the file",
  needs("removalOfOpenFiles", "proc"),
  () => {
    watch = new FileWatch(path, fd, false, (level, text) => said.push(`${level} ${text}`));
    rmSync(path);
    const copying = `kill -STOP ${process.pid} && cp /proc/${process.pid}/fd/${fd} NEW_FILE && sync NEW_FILE && kill -KILL`;
    expect(pass(look)[0]).toContain(`holds its data; to save it: ${copying}`);
  },
);

test(
  "an earlier copy of the same process id stays, and the newest one is named",
  needs("removalOfOpenFiles"),
  async () => {
    const earlier = `${path}.saved-${process.pid}`;
    writeFileSync(earlier, "old books");
    utimesSync(earlier, 1, 1);
    rmSync(path);
    await watch.save();
    expect(readFileSync(earlier, "utf8")).toBe("old books");
    expect(readFileSync(`${earlier}-2`, "utf8")).toBe("the books");
    expect(savedCopyText(path)).toContain(`'${earlier}-2'`);
  },
);

test("a copy that the disk has damaged is made again", needs("removalOfOpenFiles"), async () => {
  vi.mocked(checkPageCache).mockImplementationOnce((_, draft) => {
    writeSync(draft, "rot", 0);
    return { readFd: draft, bypassesCache: false, note: null };
  });
  rmSync(path);
  await watch.save();
  expect(readFileSync(`${path}.saved-${process.pid}`, "utf8")).toBe("the books");
  // A reflink writes no data, and is not read back.
  const readBack = vi.mocked(checkPageCache).mock.calls.length > 0;
  expect(said.some((line) => line.includes("the copy reads back wrong"))).toBe(readBack);
});

test(
  "a file whose folder was deleted is saved in the nearest folder above",
  needs("removalOfOpenFiles"),
  async () => {
    const inner = join(folder, "a", "b", "1.pacioli");
    mkdirSync(dirname(inner), { recursive: true });
    renameSync(path, inner);
    watch = new FileWatch(inner, fd, true, (level, text) => said.push(`${level} ${text}`));
    rmSync(join(folder, "a"), { recursive: true });
    const saved = join(folder, `1.pacioli.saved-${process.pid}`);
    expect(pass(look)[0]).toContain(`to save it as '${saved}'`);
    await watch.save();
    expect(watch.atRisk).toBe(false);
    expect(readFileSync(saved, "utf8")).toBe("the books");
    expect(savedCopyText(inner)).toContain(`'${saved}'`);
  },
);

test("a file that was renamed is named, until it is back; nothing has to be saved", async () => {
  const elsewhere = join(folder, "old.pacioli");
  renameSync(path, elsewhere);
  writeFileSync(path, "another file in its place");
  const where = has.proc ? `at '${elsewhere}'` : "under another name";
  expect(pass(look)[0]).toContain(`which is now ${where}`);
  await watch.save();
  expect(readdirSync(folder).sort()).toEqual(["0.pacioli", "old.pacioli"]);
  renameSync(elsewhere, path);
  expect(pass(look)).toEqual([`info '${path}' is this server's data file again`]);
});
