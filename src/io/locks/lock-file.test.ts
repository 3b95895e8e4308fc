// @module-tag quick
/** One lock file between processes that cannot look each other up: who gets it. */
import {
  closeSync,
  mkdtempSync,
  openSync,
  readdirSync,
  readFileSync,
  readlinkSync,
  rmSync,
  symlinkSync,
  utimesSync,
  writeFileSync,
} from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { afterEach, beforeEach, describe, expect, test, vi } from "vitest";
import { needs } from "../../../test/support/systems.ts";
import { HeldLockFile } from "./held-lock-file.ts";
import { acquireLockFile, leaseMs, readLockFile, releaseLockFile, renewMs } from "./lock-file.ts";
import { judge, type LockHolder, ownHolder } from "./lock-holder.ts";
import { formatHolder, formatLink, parseHolder, parseLink } from "./lock-text.ts";

let folder = "";
let path = "";
let fd = 0;
/** Called instead of a pause between two looks at a lock, with the number of the look. */
let atLook: (count: number) => void = () => {};
let looks = 0;

const descriptors: number[] = [];

/** Until the end of the test. */
function open(name: string, flags: string): number {
  const opened = openSync(name, flags);
  descriptors.push(opened);
  return opened;
}

beforeEach(() => {
  vi.spyOn(console, "error").mockImplementation(() => {});
  folder = mkdtempSync(join(tmpdir(), "pacioli-lock-file-"));
  path = join(folder, "file.lock");
  writeFileSync(join(folder, "file"), "");
  fd = open(join(folder, "file"), "r+");
  atLook = () => {};
  looks = 0;
  vi.spyOn(Atomics, "wait").mockImplementation(() => {
    looks += 1;
    atLook(looks);
    return "timed-out";
  });
});

afterEach(() => {
  vi.restoreAllMocks();
  vi.unstubAllEnvs();
  for (const opened of descriptors.splice(0)) closeSync(opened);
  rmSync(folder, { recursive: true, force: true });
});

/** The holder that a process would be elsewhere; see `ownSystem` in lock-holder.ts. */
function at(place: string, kernelLocked = false): LockHolder {
  vi.stubEnv("PACIOLI_TEST_PLACE", place);
  const own = ownHolder(path, fd, kernelLocked);
  vi.unstubAllEnvs();
  // The temporary folder may be on a disk whose kind the product cannot tell.
  const onThisMachine = place.split("/")[0] === "";
  return { ...own, localDisk: onThisMachine };
}

/** The five lines that early 0.1.0 wrote. */
function bareLock({ pid, started, boot, container }: LockHolder): string {
  return `pacioli-lock 1\npid ${pid}\nstarted ${started}\nboot ${boot}\ncontainer ${container}\n`;
}

describe("a lock of another machine", () => {
  test("is taken over when its holder has not renewed it for twice the time after which it stops", () => {
    const [one, two] = [at("one/1/"), at("two/1/")];
    expect(acquireLockFile(path, one)).toBe(null);
    expect(acquireLockFile(path, two)).toBe(null);
    expect(looks).toBe((2 * 4 * renewMs) / 250);
    expect(readLockFile(path)).toEqual(parseHolder(formatHolder(two)));
    // What the first one does now changes nothing.
    releaseLockFile(path, one);
    expect(readLockFile(path)?.id).toBe(two.id);
    releaseLockFile(path, two);
    expect(readdirSync(folder)).toEqual(["file"]);
  });

  test.each([1, 40, 80])("is respected when it is renewed before look %i", (last) => {
    const [one, two] = [at("one/1/"), at("two/1/")];
    expect(acquireLockFile(path, one)).toBe(null);
    const held = new HeldLockFile(path, one);
    expect(held.renew()).toBe("renewed");
    held.close();
    const text = readFileSync(path, "utf8");
    expect(text).toBe(formatHolder(one).replace(/renewed 0+\n/, "renewed 0000000001\n"));
    atLook = (count) => {
      if (count === last) writeFileSync(path, text.replace("1\n", "2\n"));
    };
    expect(acquireLockFile(path, two)).toMatchObject({
      holder: { pid: process.pid },
      certain: true,
    });
    expect(looks).toBe(last);
  });

  test("is respected when only its time changes, as on a full disk that copies on write", () => {
    expect(acquireLockFile(path, at("one/1/"))).toBe(null);
    atLook = (count) => {
      if (count === 10) utimesSync(path, 1, 1);
    };
    expect(acquireLockFile(path, at("two/1/"))?.certain).toBe(true);
  });

  test("goes to one of two that wait for it", () => {
    const [left, two, three] = [at("one/1/"), at("two/1/"), at("three/1/")];
    expect(acquireLockFile(path, left)).toBe(null);
    let other: unknown = "not asked";
    atLook = (count) => {
      // The other one saw the same lock a moment before.
      if (count === 80) other = acquireLockFile(path, three);
    };
    expect(acquireLockFile(path, two)).toMatchObject({
      holder: { id: three.id },
    });
    expect(other).toBe(null);
    expect(readLockFile(path)?.id).toBe(three.id);
  });

  test("is left alone while another process takes it over", () => {
    const [left, two, three] = [at("one/1/"), at("two/1/"), at("")];
    expect(acquireLockFile(path, left)).toBe(null);
    // It stands between its last look and the removal.
    writeFileSync(`${path}.takeover`, bareLock({ ...three, pid: process.ppid, started: "-" }));
    expect(acquireLockFile(path, at("//"))).toMatchObject({ holder: { pid: process.ppid } });
    expect(readLockFile(path)?.id).toBe(left.id);
    // It has crashed there.
    writeFileSync(`${path}.takeover`, formatHolder(at("one/1/")));
    expect(acquireLockFile(path, two)).toBe(null);
    expect(readdirSync(folder)).toEqual(["file", "file.lock"]);
  });

  test("is taken sooner by the same machine after a restart, unless a machine of the same name may still use it", () => {
    const restarted = at("one/2/");
    expect(acquireLockFile(path, at("one/1/"))).toBe(null);
    expect(acquireLockFile(path, restarted)).toBe(null);
    // A holder without renewals goes on for `leaseMs`, whatever its machine is called.
    expect(looks * 250).toBe(leaseMs + renewMs);
    const before = looks;
    atLook = (count) => {
      if (count === before + leaseMs / 250) utimesSync(path, 1, 1);
    };
    expect(acquireLockFile(path, at("one/3/"))?.certain).toBe(true);
  });
});

describe("verdicts", () => {
  const client = (): LockHolder => {
    const own = at("");
    return { ...own, boot: "x", machine: "x", localDisk: false };
  };

  /** A thread of this process, whose descriptor is not that of the same file as ours, as far as numbers tell. */
  const mounted = (device: number): LockHolder => {
    const own = at("", true);
    const descriptor = device === 2 ? own.descriptor : open(folder, "r");
    return { ...own, localDisk: false, device, descriptor };
  };
  const onLocalDisk = (): LockHolder => ({ ...mounted(1), localDisk: true });

  test.each<[string, () => LockHolder, () => LockHolder, string]>([
    ["local disk, restarted", () => ({ ...at(""), boot: "before" }), () => at(""), "ended"],
    // The machine that has the disk shares it with the others.
    ["a client of this file server", () => at("one/1/"), () => at("", true), "watch"],
    ["the file server of this client", () => at(""), client, "watch"],
    // Such a holder has no lease, and would go on writing after a takeover.
    [
      "the file server of this client, with the kernel's lock",
      () => at("", true),
      client,
      "unknown",
    ],
    ["one share, mounted twice", () => mounted(1), () => mounted(2), "watch"],
    ["one disk, mounted twice", onLocalDisk, () => at(""), "ended"],
    [
      "containers, both with the kernel's lock",
      () => at("//a", true),
      () => at("//b", true),
      "ended",
    ],
    ["containers, the holder without it", () => at("//a"), () => at("//b", true), "watch"],
    ["containers, the other without it", () => at("//a", true), () => at("//b"), "unknown"],
  ])("%s", (_, holder, own, verdict) => {
    const [theirs, ours] = [holder(), own()];
    expect(judge(theirs, ours)).toBe(verdict);
    // What fits into a link is judged alike, but is not renewed.
    const brief = parseLink(formatLink(theirs))!;
    expect(judge(brief, ours)).toBe(verdict === "watch" ? "unknown" : verdict);
  });
});

describe("a lock file that names only a process", () => {
  test.each<[string, Partial<LockHolder>]>([
    ["its process has ended", { pid: 2 ** 30 }],
    ["the machine of the local disk has restarted", { boot: "before" }],
  ])("is replaced without a wait when %s", (_, change) => {
    const own = at("");
    writeFileSync(path, bareLock({ ...own, ...change }));
    expect(acquireLockFile(path, own)).toBeNull();
    expect([readLockFile(path)?.id, looks]).toEqual([own.id, 0]);
  });

  test.each<[string, Partial<LockHolder>, string]>([
    ["its process runs", { pid: process.ppid, started: "-" }, ""],
    ["its process is of another container", { pid: 2 ** 30, container: "other" }, ""],
    ["its process may be of another machine", { pid: 2 ** 30, boot: "other" }, "two/1/"],
  ])("is left to the operator when %s, even with the kernel's lock", (_, change, place) => {
    const own = at(place, true);
    const text = bareLock({ ...own, ...change });
    writeFileSync(path, text);
    expect(acquireLockFile(path, own)).toMatchObject({
      holder: { pid: change.pid },
      certain: false,
    });
    expect([readFileSync(path, "utf8"), looks]).toEqual([text, 0]);
  });
});

test(
  "a lock as a link is short enough for every inode, and respected",
  needs("symbolicLinks"),
  () => {
    const own = at("", true);
    const longest: LockHolder = {
      ...own,
      pid: 4_194_304,
      started: "9999999999",
      descriptor: 999_999,
    };
    expect(formatLink(longest).length).toBeLessThan(60);
    symlinkSync(formatLink(own), path);
    const second = ownHolder(path, open(join(folder, "file"), "r+"), true);
    expect(acquireLockFile(path, second)).toMatchObject({ holder: { pid: process.pid } });
    rmSync(path);
    symlinkSync(formatLink(own), path);
    releaseLockFile(path, own);
    expect(() => readlinkSync(path)).toThrow("ENOENT");
  },
);

describe("a lock file without content, as a power cut leaves it", () => {
  const ownWith = (kernelLocked: boolean, localDisk: boolean): LockHolder => {
    const own = at("here/boot/1");
    return { ...own, kernelLocked, localDisk };
  };

  test.each(["", "\0\0\0\0"])("means nothing where the kernel's lock is enough: %j", (text) => {
    writeFileSync(path, text);
    const own = ownWith(true, true);
    expect(acquireLockFile(path, own)).toBeNull();
    expect(readLockFile(path)).toMatchObject({ pid: own.pid });
  });

  test.each([
    [false, true],
    [true, false],
  ])("binds elsewhere: kernel's lock %s, local disk %s", (kernelLocked, localDisk) => {
    writeFileSync(path, "");
    expect(acquireLockFile(path, ownWith(kernelLocked, localDisk))).toMatchObject({
      certain: false,
    });
    expect(readFileSync(path, "utf8")).toBe("");
  });

  test("may be one that is being written", () => {
    writeFileSync(path, "");
    const own = ownWith(true, true);
    const other = bareLock({ ...own, pid: process.ppid, started: "-" });
    atLook = () => writeFileSync(path, other);
    expect(acquireLockFile(path, own)).toMatchObject({ holder: { pid: process.ppid } });
    expect(readFileSync(path, "utf8")).toBe(other);
  });
});
