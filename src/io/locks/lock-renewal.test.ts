/**
 * A process on a shared volume and its lock: the built program, whose thread renews it, and its replacement in this
 * thread, where none can be started.
 */
import { type ChildProcess, spawn } from "node:child_process";
import { once } from "node:events";
import { mkdirSync, mkdtempSync, openSync, readFileSync, rmSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join, resolve } from "node:path";
import { pathToFileURL } from "node:url";
import { afterEach, beforeEach, describe, expect, test, vi } from "vitest";
import { acquireLockFile, renewMs } from "./lock-file.ts";
import { ownHolder } from "./lock-holder.ts";
import { LockRenewal } from "./lock-renewal.ts";
import { formatHolder } from "./lock-text.ts";

let folder = "";
let path = "";
const children: ChildProcess[] = [];

beforeEach(() => {
  folder = mkdtempSync(join(tmpdir(), "pacioli-renewal-"));
  path = join(folder, "file");
  writeFileSync(path, new Uint8Array(4096));
});

afterEach(async () => {
  for (const child of children.splice(0)) {
    if (child.exitCode !== null || child.signalCode !== null) continue;
    child.kill("SIGKILL");
    await once(child, "exit");
  }
  vi.restoreAllMocks();
  vi.useRealTimers();
  rmSync(folder, { recursive: true, force: true });
});

const built = (name: string): string => pathToFileURL(resolve(`dist/${name}`)).href;

/**
 * Runs `script` in a process that has the file open.
 * @returns What it printed, and its exit code.
 */
async function run(script: string, options: readonly string[] = []): Promise<[string, unknown]> {
  const text = `
    import { existsSync, openSync, readFileSync, rmSync, writeFileSync } from "node:fs";
    import { closeDataFile, openDataFile } from ${JSON.stringify(built("io/files.js"))};
    import { dataFileGuard, whenDataFileLockLost } from ${JSON.stringify(built("io/locks/data-file-lock.js"))};
    const path = ${JSON.stringify(path)};
    const lock = path + ".lock";
    const file = openDataFile(path, { directIo: false });
    const holds = dataFileGuard(file.fd);
    whenDataFileLockLost(file.fd, (text) => console.log("lost: " + text));
    const pause = () => Atomics.wait(new Int32Array(new SharedArrayBuffer(4)), 0, 0, 20);
    const count = () => Number(/renewed (\\d+)\\n$/.exec(readFileSync(lock, "utf8"))[1]);
    // Begins when the thread runs that renews the lock.
    const later = (ms) => { const now = Date.now; Date.now = () => now() + ms; };
    ${script}`;
  const child = spawn(process.execPath, [...options, "--input-type=module", "-e", text], {
    env: { ...process.env, PACIOLI_TEST_PLACE: "one/1/" },
    stdio: ["ignore", "pipe", "inherit"],
  });
  children.push(child);
  let said = "";
  child.stdout.on("data", (data) => {
    said += data;
  });
  const [code] = await once(child, "close");
  return [said.trim(), code];
}

describe("the lock of a running process", () => {
  test("is renewed while the process computes, and given back", async () => {
    const script = `
      while (count() < 2) pause(); // Node's loop does not turn meanwhile.
      const held = holds();
      closeDataFile(file);
      console.log(held, existsSync(lock));`;
    expect(await run(script)).toEqual(["true false", 0]);
  });

  test.each([
    ["nobody has taken it", "", "true 0"],
    ["it was taken", "rmSync(lock); writeFileSync(lock, text.replace(/^pid .*/m, 'pid 17'));", ""],
    ["it was removed", "rmSync(lock);", ""],
  ])("is looked at first when the machine was suspended: %s", async (_, meanwhile, said) => {
    const script = `
      const text = readFileSync(lock, "utf8");
      ${meanwhile}
      const before = holds();
      later(60_000);
      console.log(before, holds(), holds());
      closeDataFile(file);`;
    const [printed, code] = await run(script);
    expect(code).toBe(0);
    if (said !== "") expect(printed).toBe("true true true");
    else expect(printed).toMatch(/^lost: '.*file\.lock' .*\.\ntrue false false$/);
  });

  test("does not keep a program from ending, nor change how it ends", async () => {
    expect(await run("console.log(1);")).toEqual(["1", 0]);
    expect(await run("console.log(2); process.exit(3);")).toEqual(["2", 3]);
    expect(await run("closeDataFile(file); console.log(3);")).toEqual(["3", 0]);
  });
});

describe("without a thread", () => {
  function start(): { renewal: LockRenewal; lost: string[]; lock: string } {
    vi.useFakeTimers({ toFake: ["setInterval", "clearInterval"] });
    vi.spyOn(Atomics, "wait").mockReturnValue("timed-out");
    const lock = `${path}.lock`;
    const own = ownHolder(lock, openSync(path, "r+"), false);
    expect(acquireLockFile(lock, own)).toBe(null);
    const renewal = new LockRenewal(lock, own);
    const lost: string[] = [];
    renewal.whenLost((text) => lost.push(text));
    // Its first question finds that there is none: sources are not what a thread can run.
    vi.spyOn(Date, "now").mockReturnValue(Date.now() + 60_000);
    expect(renewal.holds()).toBe(true);
    return { renewal, lost, lock };
  }

  const count = (lock: string): number =>
    Number(/renewed (\d+)\n$/.exec(readFileSync(lock, "utf8"))![1]);

  test("it is renewed for as long as it is ours", () => {
    const { renewal, lost, lock } = start();
    const before = count(lock);
    vi.advanceTimersByTime(10 * renewMs);
    expect(count(lock)).toBe(before + 10);
    writeFileSync(lock, formatHolder({ ...ownHolder(lock, 0, false), pid: 17 }));
    vi.advanceTimersByTime(renewMs);
    expect(lost).toEqual([expect.stringMatching(/now belongs to process 17, .*\.$/)]);
    expect([renewal.holds(), vi.getTimerCount()]).toEqual([false, 0]);
    renewal.stop();
  });

  test("the process stops after half the time that others wait when the volume answers with errors", () => {
    const { renewal, lost, lock } = start();
    rmSync(lock);
    mkdirSync(lock); // Every call on it fails.
    vi.advanceTimersByTime(4 * renewMs);
    expect(lost).toEqual([]);
    vi.advanceTimersByTime(renewMs);
    expect(lost).toEqual([
      expect.stringMatching(/could not be renewed for 10 s \(EISDIR\)\. .*\.$/),
    ]);
    renewal.stop();
  });
});
