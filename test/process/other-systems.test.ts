/** Real programs on Linux, with the answers that macOS, Windows or a missing addon would give them. */
import { spawnSync } from "node:child_process";
import { mkdtempSync, readdirSync, rmSync } from "node:fs";
import { tmpdir } from "node:os";
import { join, resolve } from "node:path";
import { afterEach, beforeEach, expect, test } from "vitest";

let folder = "";
beforeEach(() => {
  folder = mkdtempSync(join(tmpdir(), "pacioli-systems-"));
});
afterEach(() => rmSync(folder, { recursive: true, force: true }));

const noAddon = { PACIOLI_ADDON_PATH: "nothing.node" };
const built = (path: string): string => JSON.stringify(resolve(path));

function node(args: string[], env: object = {}) {
  const result = spawnSync(process.execPath, args, {
    cwd: folder,
    encoding: "utf8",
    env: { ...process.env, ...env },
  });
  expect(result.status, result.stderr).toBe(0);
  return result;
}

/** Runs `body` under the rules of a system. `setUp` may change `fs` and `addon` first. */
function program(system: string, setUp: string, body: string, env: object = {}) {
  const script = `
    const addon = require(${built("build/pacioli.node")});
    delete addon.ringOpen;
    const fail = (code) => { throw Object.assign(new Error(code), { code, syscall: "call" }); };
    ${setUp}
    require("node:module").syncBuiltinESMExports();
    (async () => {
      const { platform, platformRules } = await import(${built("dist/native/system/platform.js")});
      Object.assign(platform, platformRules("${system}", ${system === "win32" ? "fs.constants.O_DIRECT" : "undefined"}));
      const { openBooks } = await import(${built("dist/books/index.js")});
      const open = async (path = "shop.pacioli") => {
        const books = await openBooks(path, { onFailure: (error) => console.log(error.message) });
        await books.define({ zone: "UTC", currencies: { EUR: 2 }, accounts: { a: { type: "asset" }, b: { type: "income" } } });
        return books;
      };
      const post = (books) => books.post("sale", { lines: [{ debit: "a", credit: "b", amount: "1 EUR" }] });
      ${body}
    })();`;
  return node(["-e", script], env);
}

const openOnce = "await (await open()).close();";

test("on macOS, one failed flush stops the ledger, or fails a backup", () => {
  const { stdout, stderr } = program(
    "darwin",
    `const { fileFlushInPool } = addon;
    let fails = () => false;
    addon.fileFlushInPool = (fd, done) => {
      if (!fails(fs.readlinkSync("/proc/self/fd/" + fd))) return fileFlushInPool(fd, done);
      fails = () => false;
      setImmediate(done, -5);
    };`,
    `const books = await open();
    fails = (path) => path.includes("/copy/");
    await books.backup("copy").catch((error) => console.log(error.message));
    fails = () => true;
    await post(books).then(() => books.close(), () => console.log("not acknowledged"));`,
  );
  expect(stdout).toMatch(/cannot write .*\(EIO\)/);
  expect(stdout).toContain("error 5 (I/O error); check the disk");
  expect(stdout).toContain("not acknowledged");
  expect(stderr).toBe("");
});

test("on macOS, a file whose drive may not be flushed opens with a warning", () => {
  const unsupported =
    "addon.fileFlush = () => -95; addon.fileFlushInPool = (_, done) => setImmediate(done, -95);";
  expect(program("darwin", unsupported, openOnce).stderr).toContain("cannot flush its drive");
  expect(program("darwin", "", openOnce, noAddon).stderr).toContain(
    "flush of the drive goes unnoticed",
  );
});

test("a ledger in memory reuses no pages that the system has not zeroed", () => {
  const body = `
    const { MemoryIo } = await import(${built("dist/embedded/memory-io.js")});
    const first = new MemoryIo();
    first.allocate(64).bytes.fill(7);
    first.stop();
    first.release();
    console.log("" + new MemoryIo().allocate(64).bytes[0]);`;
  expect(program("darwin", "addon.discard = () => {};", body).stdout).toBe("0\n");
});

test("on Windows, a ledger and its backup use no Direct I/O, although Node.js has the flag", () => {
  const setUp = `
    for (const [calls, name] of [[fs, "openSync"], [fs.promises, "open"]]) {
      const call = calls[name];
      calls[name] = (path, flags, mode) => {
        if (flags & fs.constants.O_DIRECT) console.log("direct: " + path);
        return call(path, flags, mode);
      };
    }`;
  const body = `const books = await open(); await post(books); await books.backup("copy"); await books.close();`;
  expect(program("win32", setUp, `${openOnce} ${body}`).stdout).toBe("");
});

test("on Windows, files get their names without hard links and despite a virus scanner", () => {
  const setUp = `
    fs.linkSync = () => fail("EISDIR");
    const scanned = new Set();
    for (const [calls, name] of [[fs, "renameSync"], [fs, "unlinkSync"], [fs.promises, "rename"]]) {
      const call = calls[name];
      calls[name] = (path, more) => {
        if (scanned.has(path)) return call(path, more);
        scanned.add(path);
        fail("EPERM");
      };
    }`;
  program(
    "win32",
    setUp,
    `const books = await open(); await books.backup("copy"); await books.close();`,
  );
  expect(readdirSync(folder)).toEqual(["copy", "shop.pacioli"]);
});

test("on Windows, a rename that stays refused fails with advice for Windows", () => {
  const setUp = `fs.promises.rename = async () => fail("EPERM");
    require("node:timers/promises").setTimeout = () => new Promise(setImmediate);`;
  const body = `const books = await open();
    await books.backup("copy").catch((error) => console.log(error.message));
    await books.close();`;
  expect(program("win32", setUp, body).stdout).toContain("exclude it from virus scanners");
});

test("on Windows, a folder is flushed if it can be, and an error of the disk counts", () => {
  const setUp = `const { openSync } = fs;
    let code;
    fs.openSync = (path, flags) => openSync(path, path === "." ? flags ^ fs.constants.O_RDWR : flags);
    fs.fsyncSync = () => fail(code);`;
  const body = `const { syncDirectory } = await import(${built("dist/io/files.js")});
    for (code of ["EPERM", "EIO"]) try { syncDirectory("."); } catch { console.log(code); }`;
  expect(program("win32", setUp, body).stdout).toBe("EIO\n");
});

test("on Windows, opening a file warns only if its folder cannot be flushed", () => {
  // Linux refuses to open a folder for writing.
  expect(program("win32", "", openOnce).stderr).toContain("folder cannot be flushed");
  const setUp = `const { openSync } = fs;
    fs.openSync = (path, ...more) => [".", process.cwd()].includes(path) ? openSync(path) : openSync(path, ...more);`;
  expect(program("win32", setUp, openOnce).stderr).toBe("");
});

test("on Windows, a new ledger commits less than 256 MiB", () => {
  const setUp = `const { allocate, claim } = addon;
    let committed = 0;
    addon.allocate = (size, large) => { committed += size; return allocate(size, large); };
    addon.claim = (id, at, size) => { committed += size; return claim(id, at, size); };`;
  const body = `${openOnce} console.log("" + Math.floor(committed / 2 ** 28));`;
  expect(program("win32", setUp, body).stdout).toBe("0\n");
});

test("on Windows, a deleted file is saved although it keeps its name while it is open", () => {
  const setUp = `const { openSync } = fs;
    let refusal;
    fs.openSync = (path, ...more) => path === "file" && refusal ? fail(refusal) : openSync(path, ...more);`;
  const body = `const { FileWatch } = await import(${built("dist/server/file-watch.js")});
    fs.writeFileSync("file", "the books");
    const watch = new FileWatch("file", fs.openSync("file", "r+"), true, () => {});
    for (refusal of ["", "EBUSY", "EPERM"]) {
      await watch.save();
      assert.equal(fs.existsSync("file.saved-" + process.pid), refusal === "EPERM");
    }
    assert.equal(fs.readFileSync("file.saved-" + process.pid, "utf8"), "the books");`;
  program("win32", setUp, body);
});

test("a deleted file is saved without /proc", () => {
  const setUp = `for (const [calls, name] of [[fs, "existsSync"], [fs.promises, "copyFile"], [fs.promises, "open"]]) {
      const call = calls[name];
      calls[name] = (path, ...more) => call(String(path).replace("/proc/", "/nowhere/"), ...more);
    }`;
  const body = `const { FileWatch } = await import(${built("dist/server/file-watch.js")});
    const content = require("node:crypto").randomBytes(2_500_000);
    fs.writeFileSync("file", content, { mode: 0o600 });
    const watch = new FileWatch("file", fs.openSync("file", "r+"), true, () => {});
    fs.rmSync("file");
    await watch.save();
    assert(fs.readFileSync("file.saved-" + process.pid).equals(content));
    assert.equal(fs.statSync("file.saved-" + process.pid).mode & 0o777, 0o600);`;
  program("darwin", setUp, body);
});

test("a missing addon is named once, with its cost and the remedy, unless it is switched off", () => {
  const advice = /missing \(PACIOLI_ADDON_PATH names no file\), so .* CPU time; .*build-addon/g;
  expect(program("linux", "", openOnce + openOnce, noAddon).stderr.match(advice)).toHaveLength(1);
  expect(program("linux", "", openOnce, { PACIOLI_NO_ADDON: "1" }).stderr).toBe("");
  const version = [resolve("scripts/pacioli.mjs"), "version"];
  expect(node(version, noAddon).stdout).toMatch(advice);
  expect(node(version).stdout).toMatch(/^addon +loaded$/m);
});

test("Git checks out LF where its default is CRLF", () => {
  const git = (...args: string[]): string =>
    spawnSync(
      "git",
      ["-c", "core.autocrlf=true", `--git-dir=${folder}`, "--work-tree=.", ...args],
      { encoding: "utf8" },
    ).stdout;
  git("init");
  git("add", "package.json");
  expect(git("cat-file", "--filters", ":package.json")).toMatch(/^\{\n/);
});
