// @module-tag quick
/** An imitated Mac recognizes its own lock under a new host name, and never takes another machine's for its own. */
import * as fs from "node:fs";
import { hostname, tmpdir } from "node:os";
import { join } from "node:path";
import { afterEach, expect, onTestFinished, test, vi } from "vitest";
import { acquireLockFile } from "./lock-file.ts";
import { judge, type LockHolder, ownHolder, reliesOnKernel } from "./lock-holder.ts";
import { formatHolder, parseHolder } from "./lock-text.ts";

vi.mock("node:fs", { spy: true });
vi.mock("node:os", { spy: true });
vi.mock("./sleep.ts", () => ({ sleep: () => {} }));
afterEach(() => vi.restoreAllMocks());

const [startupVolume, share] = [1, 2];

function onMac(name: string, dev = startupVolume, ino = 77): LockHolder {
  const platform = vi.spyOn(process, "platform", "get").mockReturnValue("darwin");
  vi.mocked(hostname).mockReturnValue(name);
  vi.mocked(fs.statSync).mockReturnValue({ dev: startupVolume } as fs.Stats);
  vi.mocked(fs.fstatSync).mockReturnValue({ dev, ino } as fs.Stats);
  const own = ownHolder("file.lock", 20, true);
  platform.mockRestore();
  vi.resetAllMocks();
  return { ...own, started: "-", boot: "-", container: "-" };
}

/** The lock file of a process that does not run here. */
const leftBy = (holder: LockHolder): string => formatHolder({ ...holder, pid: 2 ** 30 });
const verdict = (text: string, own: LockHolder): string => judge(parseHolder(text)!, own);

test("a new host name causes no wait on the startup volume", () => {
  expect(verdict(leftBy(onMac("home")), onMac("office"))).toBe("ended");
});

test("a lock that may be another machine's is still watched", () => {
  expect(verdict(leftBy(onMac("one", share)), onMac("two", share))).toBe("watch");
  expect(verdict(leftBy(onMac("exports")), onMac("mounts", share))).toBe("watch");
  expect(verdict(leftBy(onMac("mounts", share)), onMac("exports"))).toBe("watch");
  expect(verdict(leftBy(onMac("one")), onMac("has a copy", startupVolume, 78))).toBe("watch");
});

test("a lock without the line of the startup volume is judged by its host name", () => {
  const own = onMac("home");
  const released = leftBy({ ...own, startupInode: undefined });
  expect(leftBy(own)).toBe(released.replace("renewed", "startup 77\nrenewed"));
  expect(reliesOnKernel(own)).toBe(false);
  expect(verdict(released, onMac("home"))).toBe("ended");
  expect(verdict(released, onMac("office"))).toBe("watch");
});

test("a long wait that blocks says why, once", () => {
  const folder = fs.mkdtempSync(join(tmpdir(), "pacioli-holder-"));
  onTestFinished(() => fs.rmSync(folder, { recursive: true }));
  const path = join(folder, "file.lock");
  fs.writeFileSync(path, leftBy(onMac("one", share)));
  const own = onMac("two", share);
  const printed = vi.spyOn(console, "error").mockImplementation(() => {});
  expect(acquireLockFile(path, own)).toBeNull();
  expect(printed.mock.calls).toEqual([[expect.stringContaining("waiting up to 20 s")]]);
});
