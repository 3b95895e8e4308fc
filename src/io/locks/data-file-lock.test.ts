/**
 * Which opening of a data file excludes which other one: real processes over the built program, each with the addon,
 * with the system's `flock` command, or with neither.
 */
import { type ChildProcess, spawn } from "node:child_process";
import { once } from "node:events";
import {
  existsSync,
  linkSync,
  mkdirSync,
  mkdtempSync,
  readdirSync,
  readFileSync,
  renameSync,
  rmSync,
  symlinkSync,
  writeFileSync,
} from "node:fs";
import { tmpdir } from "node:os";
import { dirname, join, resolve } from "node:path";
import { pathToFileURL } from "node:url";
import { afterEach, beforeEach, describe, expect, test } from "vitest";
import { firstInCi } from "../../../test/support/sweeps.ts";

const built = pathToFileURL(resolve("dist/io/files.js")).href;

/** How a process comes by the kernel's lock. */
const means = {
  addon: {},
  command: { PACIOLI_NO_ADDON: "1" },
  none: { PACIOLI_NO_ADDON: "1", PATH: "/nowhere" },
};
type Means = keyof typeof means;

let folder = "";
let path = "";
const children: ChildProcess[] = [];

beforeEach(() => {
  folder = mkdtempSync(join(tmpdir(), "pacioli-lock-"));
  path = join(folder, "file");
  writeFileSync(path, new Uint8Array(4096));
});

afterEach(async () => {
  for (const child of children.splice(0)) {
    if (child.exitCode !== null || child.signalCode !== null) continue;
    child.kill("SIGKILL");
    await once(child, "exit");
  }
  rmSync(folder, { recursive: true, force: true });
});

interface Opener {
  readonly means?: Means;
  /** See `ownSystem` in lock-holder.ts. */
  readonly place?: string;
  readonly path?: string;
  /** Looks at a lock follow one another at once: where waiting cannot change the answer. */
  readonly impatient?: boolean;
  /** Runs before the product is loaded. */
  readonly prelude?: string;
  /** Instead of opening the file in the process's main thread. */
  readonly script?: string;
}

function environment({ means: by = "addon", place = "" }: Opener): NodeJS.ProcessEnv {
  return { ...process.env, ...means[by], PACIOLI_TEST_PLACE: place };
}

/** Starts a process that opens the file and keeps it open. Returns "open" or what it was refused with. */
async function open(opener: Opener = {}): Promise<{ child: ChildProcess; said: string }> {
  const script = `
    ${opener.impatient ? 'Atomics.wait = () => "timed-out";' : ""}
    ${opener.prelude ?? ""}
    process.stdin.resume();
    const say = (text) => process.stdout.write(text + "\\n");
    const path = ${JSON.stringify(opener.path ?? path)};
    import(${JSON.stringify(built)}).then(async ({ openDataFile, closeDataFile }) => {
      const open = () => {
        try {
          return [openDataFile(path, { directIo: false }), "open"];
        } catch (error) {
          return [null, error.code + " " + error.message];
        }
      };
      ${opener.script ?? "say(open()[1]);"}
    });`;
  const child = spawn(process.execPath, ["-e", script], {
    env: environment(opener),
    stdio: ["pipe", "pipe", "inherit"],
  });
  children.push(child);
  return { child, said: await firstLine(child) };
}

async function firstLine(child: ChildProcess): Promise<string> {
  let text = "";
  for await (const data of child.stdout!) {
    text += data;
    if (text.includes("\n")) break;
  }
  return text.trim();
}

async function end(child: ChildProcess): Promise<void> {
  child.kill("SIGKILL");
  await once(child, "exit");
}

const places = {
  "another process": "",
  "another container": "//pid:[2]",
  "another machine": "two/1/pid:[1]",
};

// Most pairs wait for the holder's next renewal, so they run side by side.
test("whatever means each has: refused while the holder runs, and free when it has ended", async () => {
  await Promise.all([
    expectHandOver("addon", "none"),
    expectHandOver("command", "addon"),
    expectHandOver("none", "addon"),
    expectHandOver("none", "none"),
  ]);
});

async function expectHandOver(first: Means, second: Means): Promise<void> {
  const path = join(folder, `${first}-then-${second}`, "file");
  mkdirSync(dirname(path));
  writeFileSync(path, new Uint8Array(4096));
  let holder = await open({ path, means: first });
  expect(holder.said).toBe("open");
  const asked = Object.entries(places).map(async ([where, place]) => {
    const { said } = await open({ path, means: second, place });
    expect(said, `${path}, ${where}`).toMatch(/^ERR_FILE_LOCKED .* is in use by process \d+/);
  });
  await Promise.all(asked);
  for (const [where, place] of Object.entries(places)) {
    await end(holder.child);
    expect(existsSync(`${path}.lock`)).toBe(true);
    if (second === "addon" && where === "another machine") {
      // The last holder relied on the kernel's lock. From another machine, it may just be paused.
      const { said } = await open({ path, means: second, place, impatient: true });
      expect(said).toMatch(/^ERR_FILE_LOCKED .* if you are sure it has exited, remove/);
      rmSync(`${path}.lock`);
    }
    holder = await open({ path, means: second, place, impatient: true });
    expect(holder.said, `${path}, ${where}`).toBe("open");
    expect(readFileSync(`${path}.lock`, "utf8")).toContain(`pid ${holder.child.pid}\n`);
    expect(readdirSync(dirname(path))).toEqual(["file", "file.lock"]);
  }
}

/** The kernel's lock lasts until the opener has waited that long, as it does while a killed holder's writes drain. */
function lockedFor(lastsMs: number): Opener {
  const prelude = `
    const lingering = fs.openSync(${JSON.stringify(path)}, "r");
    const addon = require(${JSON.stringify(resolve("build/pacioli.node"))});
    if (addon.fileLock(lingering) !== 0) throw new Error("the file is not free");
    let waitedMs = 0;
    Atomics.wait = (_array, _index, _value, ms) => {
      waitedMs += ms;
      if (waitedMs >= ${lastsMs}) addon.fileUnlock(lingering);
      return "timed-out";
    };`;
  return { prelude };
}

test("a restart waits for a slow disk to finish the writes of a killed holder", async () => {
  await end((await open()).child);
  expect((await open(lockedFor(15_000))).said).toBe("open");
});

test("a lock that outlasts the wait is not blamed on the killed holder's pid", async () => {
  await end((await open()).child);
  const { said } = await open(lockedFor(25_000));
  expect(said).toMatch(/^ERR_FILE_LOCKED .* in use by another process, or by unfinished writes/);
});

test("a holder in another container is reported after a short wait", async () => {
  await end((await open({ place: places["another container"] })).child);
  const { said } = await open(lockedFor(3000));
  expect(said).toMatch(/^ERR_FILE_LOCKED .* in use by process \d+ of another container/);
});

/** macOS without the addon. @param onFlag - What `open` does with O_EXLOCK: an expression that is true to refuse. */
function macOs(onFlag = "addon.fileLock(fd) !== 0"): Opener {
  const prelude = `
    const addon = require(${JSON.stringify(resolve("build/pacioli.node"))});
    Object.defineProperty(process, "platform", { value: "darwin" });
    const { openSync } = fs;
    fs.openSync = (path, flags, mode) => {
      const fd = openSync(path, flags, mode);
      if (!(flags & 0x20 && ${onFlag})) return fd;
      fs.closeSync(fd);
      throw Object.assign(new Error(), { code: "EAGAIN" });
    };
    require("node:module").syncBuiltinESMExports();`;
  return { means: "none", prelude };
}

const shortNames = `const { listen } = net.Server.prototype;
  net.Server.prototype.listen = function (to) { return to.path.length < 108 ? listen.call(this, to) : this; };`;

test.each<[string, Opener, Opener]>([
  ["neither has flock", { means: "none" }, { means: "none" }],
  ["only the holder has it", {}, { means: "none" }],
  ["only the second has it", { means: "none" }, {}],
  ["the holder has only short socket names, as in Bun", { means: "none", prelude: shortNames }, {}],
  ["both have O_EXLOCK", macOs(), macOs()],
  ["O_EXLOCK meets the addon", macOs(), {}],
])("a file that is renamed stays locked when %s", async (_, first, second) => {
  const holder = await open({ ...first, script: "closeDataFile(open()[0]); say(open()[1]);" });
  expect(holder.said).toBe("open");
  const renamed = { ...second, path: join(folder, "renamed"), impatient: true };
  renameSync(path, renamed.path);
  expect((await open(renamed)).said).toMatch(/^ERR_FILE_LOCKED .* is in use by another process/);
  expect(readdirSync(folder)).toEqual(["file.lock", "renamed"]);
  await end(holder.child);
  expect((await open(renamed)).said).toBe("open");
});

test.each<[string, Opener]>([
  ["the runtime drops O_EXLOCK", macOs("false")],
  ["a share refuses O_EXLOCK for any open file", macOs("true")],
  [
    "the process may not listen",
    { means: "none", prelude: "net.Server.prototype.listen = function () { return this; };" },
  ],
])("the lock file alone holds the file when %s", async (_, opener) => {
  expect((await open(opener)).said).toBe("open");
  expect(readFileSync(`${path}.lock`, "utf8")).toContain("kernel -\n");
  expect((await open(opener)).said).toMatch(/^ERR_FILE_LOCKED/);
});

describe.each(firstInCi<Means>(1, ["addon", "command", "none"]))("with %s", (by) => {
  test("a process that has ended, but whose parent has not noticed, holds nothing", async () => {
    // The shell becomes a program that never asks for its children.
    const script = `import(${JSON.stringify(built)}).then(({ openDataFile }) => {
      openDataFile(${JSON.stringify(path)}, { directIo: false });
      process.kill(process.pid, "SIGKILL");
    })`;
    const shell = '"$0" -e "$1" & exec "$0" -e "console.log(1); process.stdin.resume()"';
    const parent = spawn("/bin/sh", ["-c", shell, process.execPath, script], {
      env: environment({ means: by }),
      stdio: ["pipe", "pipe", "inherit"],
    });
    children.push(parent);
    expect(await firstLine(parent)).toBe("1");
    let state = "";
    while (state !== "Z") {
      await new Promise((done) => setTimeout(done, 10));
      if (!existsSync(`${path}.lock`)) continue;
      const pid = /^pid (\d+)$/m.exec(readFileSync(`${path}.lock`, "utf8"))![1];
      state = /\) (.)/.exec(readFileSync(`/proc/${pid}/stat`, "utf8"))![1]!;
    }
    expect((await open({ means: by })).said).toBe("open");
  });

  test("a number that was given out again holds nothing", async () => {
    const holder = await open({ means: by });
    await end(holder.child);
    const text = readFileSync(`${path}.lock`, "utf8");
    writeFileSync(`${path}.lock`, text.replace(/^pid .*$/m, `pid ${process.pid}`));
    expect((await open({ means: by })).said).toBe("open");
  });

  const inWorkers = (then: string): string => `
    const { Worker } = await import("node:worker_threads");
    const inWorker = async () => {
      const worker = new Worker(\`
        import(${JSON.stringify(built)}).then(({ openDataFile }) => {
          let said = "open";
          try {
            openDataFile(\${JSON.stringify(path)}, { directIo: false });
          } catch (error) {
            said = error.code;
          }
          require("node:worker_threads").parentPort.postMessage(said);
          setInterval(() => {}, 1000);
        });\`, { eval: true });
      return [worker, await new Promise((done) => worker.once("message", done))];
    };
    ${then}`;

  test("threads of a process exclude each other, and one that ends leaves nothing", async () => {
    const { said } = await open({
      means: by,
      script: inWorkers(`
        const [first, one] = await inWorker();
        const [second, two] = await inWorker();
        const three = open()[1].slice(0, 15);
        await first.terminate();
        await second.terminate();
        const [file, four] = open();
        const [third, five] = await inWorker();
        closeDataFile(file);
        const [fourth, six] = await inWorker();
        say([one, two, three, four, five, six].join());`),
    });
    const locked = "ERR_FILE_LOCKED";
    expect(said).toBe(["open", locked, locked, "open", locked, "open"].join());
  });

  test("a file that a thread left open is free for other processes", async () => {
    const { said } = await open({
      means: by,
      script: inWorkers(
        "const [worker, said] = await inWorker(); await worker.terminate(); say(said);",
      ),
    });
    expect(said).toBe("open");
    expect((await open({ means: by })).said).toBe("open");
  });

  test("a symbolic link is another name for the same lock", async () => {
    const releases = ["a", "b"].map((name) => join(folder, name));
    for (const release of releases) {
      mkdirSync(release);
      symlinkSync("../file", join(release, "file"));
    }
    const [one, two] = releases.map((release) => join(release, "file"));
    const holder = await open({ means: by, path: one! });
    expect(holder.said).toBe("open");
    expect(readFileSync(`${path}.lock`, "utf8")).toContain(`pid ${holder.child.pid}\n`);
    expect(readdirSync(dirname(one!))).toEqual(["file"]);
    for (const name of [two!, path]) {
      expect((await open({ means: by, path: name })).said).toMatch(/^ERR_FILE_LOCKED .* in use by/);
    }
    await end(holder.child);
    expect((await open({ means: by, path: two! })).said).toBe("open");
  });

  test("a hard link is another name for the same lock", async () => {
    const holder = await open({ means: by });
    mkdirSync(join(folder, "b"));
    linkSync(path, join(folder, "b", "file"));
    const refused = await open({ means: by, path: join(folder, "b", "file"), impatient: true });
    expect(refused.said).toMatch(/^ERR_FILE_LOCKED .* in use/);
    await end(holder.child);
    // With no lock of the kernel's nothing tells about other names, so they must go.
    const next = await open({ means: by, path: join(folder, "b", "file"), impatient: true });
    expect(next.said).toMatch(by === "none" ? /^ERR_FILE_LOCKED .* has 2 names/ : /^open$/);
  });
});
