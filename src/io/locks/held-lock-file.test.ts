// @module-tag quick
/** A lock file is renewed through a descriptor that stays open, and never in another process's file. */
import {
  closeSync,
  existsSync,
  mkdtempSync,
  openSync,
  readFileSync,
  renameSync,
  rmSync,
  symlinkSync,
  writeFileSync,
} from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { afterEach, beforeEach, describe, expect, test, vi } from "vitest";
import { needs } from "../../../test/support/systems.ts";

const system = vi.hoisted(() => ({ descriptorsLeft: true, writable: true }));

vi.mock("node:fs", async (importOriginal) => {
  const fs = await importOriginal<typeof import("node:fs")>();
  const failure = (code: string) => Object.assign(new Error(code), { code });
  return {
    ...fs,
    openSync: (...args: Parameters<typeof fs.openSync>) => {
      if (!system.descriptorsLeft) throw failure("EMFILE");
      return fs.openSync(...args);
    },
    readFileSync: (...args: Parameters<typeof fs.readFileSync>) => {
      if (!system.descriptorsLeft && typeof args[0] === "string") throw failure("EMFILE");
      return fs.readFileSync(...args);
    },
    writeSync: (...args: [number, string]) => {
      if (!system.writable) throw failure("ENOSPC");
      return fs.writeSync(...args);
    },
  };
});
const { HeldLockFile } = await import("./held-lock-file.ts");
const { acquireLockFile } = await import("./lock-file.ts");
const { ownHolder } = await import("./lock-holder.ts");
const { LockLease, moment } = await import("./lock-lease.ts");
const { formatHolder, formatLink } = await import("./lock-text.ts");

let folder = "";
let path = "";
let fd = 0;
const own = () => ownHolder(path, fd, false);
const count = (): number => Number(/renewed (\d+)\n$/.exec(readFileSync(path, "utf8"))![1]);

beforeEach(() => {
  folder = mkdtempSync(join(tmpdir(), "pacioli-held-"));
  path = join(folder, "file.lock");
  writeFileSync(join(folder, "file"), "");
  fd = openSync(join(folder, "file"), "r+");
});

afterEach(() => {
  Object.assign(system, { descriptorsLeft: true, writable: true });
  vi.restoreAllMocks();
  closeSync(fd);
  rmSync(folder, { recursive: true, force: true });
});

function hold(): InstanceType<typeof HeldLockFile> {
  const holder = own();
  expect(acquireLockFile(path, holder)).toBe(null);
  return new HeldLockFile(path, holder);
}

describe("a process without free descriptors", () => {
  test("renews its lock", () => {
    const file = hold();
    system.descriptorsLeft = false;
    for (let round = 0; round < 3; round += 1) expect(file.renew()).toBe("renewed");
    system.descriptorsLeft = true;
    expect(count()).toBe(3);
    file.close();
  });

  test(
    "notices that another process has the lock, or that it was removed",
    needs("removalOfOpenFiles"),
    () => {
      const file = hold();
      const theirs = formatHolder({ ...own(), pid: 17 });
      writeFileSync(`${path}.new`, theirs);
      renameSync(`${path}.new`, path);
      system.descriptorsLeft = false;
      expect(file.renew()).toMatchObject({ pid: 0 });
      system.descriptorsLeft = true;
      expect(file.renew()).toMatchObject({ pid: 17 });
      expect(readFileSync(path, "utf8")).toBe(theirs);
      rmSync(path);
      for (const descriptorsLeft of [false, true]) {
        system.descriptorsLeft = descriptorsLeft;
        expect(file.renew()).toBe(null);
      }
      expect(existsSync(path)).toBe(false);
      file.close();
    },
  );

  test("says so when it had none from the start, and renews as soon as it has one", () => {
    const holder = own();
    expect(acquireLockFile(path, holder)).toBe(null);
    system.descriptorsLeft = false;
    const file = new HeldLockFile(path, holder);
    expect(() => file.renew()).toThrow("EMFILE");
    system.descriptorsLeft = true;
    expect(file.renew()).toBe("renewed");
    file.close();
  });
});

test("where no block can be written, the file's time shows that the holder runs", () => {
  const file = hold();
  const lease = new LockLease();
  lease.renewedAt(moment());
  system.writable = false;
  const now = vi.spyOn(Date, "now");
  expect(file.keep(lease)).toBe("renewed");
  expect([count(), lease.renewals]).toEqual([0, 2]);
  now.mockRestore();
  file.close();
});

test("a lock that is a link is ours for as long as it is there", needs("symbolicLinks"), () => {
  const holder = own();
  symlinkSync(formatLink(holder), path);
  const file = new HeldLockFile(path, holder);
  expect(file.renew()).toBe("renewed");
  rmSync(path);
  expect(file.renew()).toBe(null);
  symlinkSync(formatLink({ ...holder, pid: 17 }), path);
  expect(file.renew()).toMatchObject({ pid: 17 });
});

describe("after a long time without a renewal", () => {
  /** What another machine does between the first renewal and the second look. */
  let meanwhile = (): void => {};

  function wakeUp(): { found: unknown; lease: InstanceType<typeof LockLease> } {
    const file = hold();
    const lease = new LockLease();
    lease.renewedAt(moment());
    const wall = Date.now();
    vi.spyOn(Date, "now").mockReturnValue(wall + 60_000);
    vi.spyOn(Atomics, "wait").mockImplementation(() => {
      meanwhile();
      return "timed-out";
    });
    expect(lease.isFresh).toBe(false);
    const found = file.keep(lease);
    file.close();
    return { found, lease };
  }

  test("the lock is ours when nobody has taken it a moment later, either", () => {
    meanwhile = () => {};
    const { found, lease } = wakeUp();
    expect(found).toBe("renewed");
    expect(lease.isFresh).toBe(true);
    expect(count()).toBe(2);
  });

  test(
    "another machine may have come to the end of its wait just then",
    needs("removalOfOpenFiles"),
    () => {
      meanwhile = () => rmSync(path);
      const { found, lease } = wakeUp();
      expect(found).toBe(null);
      expect(lease.isFresh).toBe(false);
    },
  );
});
