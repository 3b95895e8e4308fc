/**
 * Two machines with one folder on a shared volume whose locks they do not see from each other: the second server is
 * refused while the first renews its lock file, and a server that has lost its lock stops.
 */
import { execFile } from "node:child_process";
import { mkdirSync, readFileSync, renameSync, rmSync, symlinkSync, writeFileSync } from "node:fs";
import { join, resolve } from "node:path";
import { promisify } from "node:util";
import { afterAll, afterEach, expect, test, vi } from "vitest";
import { NoReplyError, RawSession } from "../interop/raw-client.ts";
import { accountCodec, encodeArray } from "../reference/codec.ts";
import { makeAccount } from "../reference/make.ts";
import { Operation } from "../reference/operations.ts";
import { cleanUp, format, ServerProcess, temporaryFolder } from "../support/processes/server.ts";

afterAll(cleanUp);
afterEach(() => {
  vi.unstubAllEnvs();
});

/** Processes that are started from now on run on this machine; without the kernel's lock. */
function onMachine(name: string, boot = 1): void {
  vi.stubEnv("PACIOLI_TEST_PLACE", `${name}/${boot}/pid:[1]`);
  vi.stubEnv("PACIOLI_NO_ADDON", "1");
  vi.stubEnv("PATH", "/nowhere");
}

test("the second machine is refused, and a server without its lock stops", async () => {
  const folder = temporaryFolder();
  mkdirSync(join(folder, "volume"));
  const mounts = ["one", "two"].map((name) => join(folder, name));
  for (const mount of mounts) symlinkSync("volume", mount);
  const [one, two] = mounts.map((mount) => join(mount, "books.pacioli"));
  format(one!);

  onMachine("one");
  const server = await ServerProcess.start(one!);
  const lock = readFileSync(`${one}.lock`, "utf8");
  onMachine("two");
  await expect(ServerProcess.start(two!)).rejects.toThrow(
    /is in use by process \d+ of another machine/,
  );
  expect(server.exit).toBe(null);

  // The first machine was cut off for so long that another one took the file over.
  writeFileSync(`${two}.lock`, lock.replace(/^id .*$/m, "id 0123456789ab"));
  const exit = await server.untilEnded();
  expect(exit.signal).toBe(null);
  expect(exit.code).not.toBe(0);
  expect(server.log.trim().split("\n").at(-1)).toMatch(
    /^pacioli: '.*books\.pacioli\.lock' now belongs to process \d+, .+\.$/,
  );
});

test("a paused server on the machine that exports the folder keeps its file", async () => {
  const path = join(temporaryFolder(), "books.pacioli");
  format(path);
  const exporter = await ServerProcess.start(path);
  process.kill(exporter.processId, "SIGSTOP");

  onMachine("two");
  await expect(ServerProcess.start(path)).rejects.toThrow(
    /is in use by process \d+ of another machine.*if you are sure it has exited, remove/,
  );
  process.kill(exporter.processId, "SIGCONT");
  const session = await RawSession.register(exporter.port);
  await session.call(Operation.createAccounts, [encodeArray(accountCodec, [makeAccount(1n)])]);
  await exporter.stop();
});

test("a server that was suspended looks at its lock before it answers", async () => {
  const folder = temporaryFolder();
  const path = join(folder, "books.pacioli");
  const jump = join(folder, "jump");
  format(path);
  onMachine("one");
  vi.stubEnv("NODE_OPTIONS", `--require ${resolve("test/support/processes/later-clock.cjs")}`);
  vi.stubEnv("JUMP_FILE", jump);
  let server = await ServerProcess.start(path);
  let session = await RawSession.register(server.port);
  const create = (id: bigint): Promise<Uint8Array> =>
    session.call(Operation.createAccounts, [encodeArray(accountCodec, [makeAccount(id)])]);
  await create(1n);

  // Nobody has taken the file.
  writeFileSync(jump, "");
  await create(2n);

  // The clock jumps once per process: a lease that was renewed at the later time would not see the same jump again.
  await server.stop();
  rmSync(jump);
  server = await ServerProcess.start(path, { mayEnd: true });
  session = await RawSession.register(server.port);

  // The file is taken before the machine wakes.
  const lock = readFileSync(`${path}.lock`, "utf8");
  writeFileSync(`${path}.new`, lock.replace(/^id .*$/m, "id 0123456789ab"));
  renameSync(`${path}.new`, `${path}.lock`);
  writeFileSync(jump, "");
  await expect(create(3n)).rejects.toThrow(NoReplyError);
  const exit = await server.untilEnded();
  expect(exit.code).not.toBe(0);
  expect(server.log.trim().split("\n").at(-1)).toContain("now belongs to process");
});

test("an embedded ledger that was suspended looks at its lock before it answers a read", async () => {
  const path = join(temporaryFolder(), "books.pacioli");
  const program = `
    const fs = require("node:fs");
    const { openLedger } = require(${JSON.stringify(resolve("dist/entry/embedded.cjs"))});
    const path = ${JSON.stringify(path)};
    const suspend = (now = Date.now) => { Date.now = () => now() + 60_000; };
    (async () => {
      const ledger = await openLedger(path, { onFailure: (error) => console.error(error.message) });
      const read = () => ledger.lookupAccounts([1n]).then(() => "answered", () => "rejected").then(console.log);
      await read();
      suspend();
      await read();
      const lock = fs.readFileSync(path + ".lock", "utf8");
      fs.writeFileSync(path + ".new", lock.replace(/^id .*$/m, "id 0123456789ab"));
      fs.renameSync(path + ".new", path + ".lock");
      suspend();
      await read();
      await ledger.close();
    })();`;
  onMachine("one");
  const { stdout, stderr } = await promisify(execFile)(process.execPath, ["-e", program]);
  expect(stdout).toBe("answered\nanswered\nrejected\n");
  expect(stderr).toContain("now belongs to process");
});

test("a server that waits for the lock of another machine can be stopped, and gets a lock that was left", async () => {
  const folder = temporaryFolder();
  const path = join(folder, "books.pacioli");
  format(path);
  onMachine("one");
  const killed = await ServerProcess.start(path);
  await killed.kill();

  onMachine("two");
  const waiting = ServerProcess.spawn(path);
  while (!waiting.log.includes("has left a lock")) {
    expect(waiting.exit, waiting.log).toBe(null);
    await new Promise((resolve) => setTimeout(resolve, 10));
  }
  expect(await waiting.stop()).toEqual({ code: 0, signal: null });
  expect(waiting.log).not.toContain("listening");

  onMachine("one", 2);
  const next = await ServerProcess.start(path);
  expect(next.log).toContain("has left a lock");
  await next.stop();
});
