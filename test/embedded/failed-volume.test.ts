/**
 * Real programs on a volume where every call begins to fail, clean-up included. file-systems/lost-volume.mjs does the
 * same with ext4 and both I/O backends.
 */
import { spawnSync } from "node:child_process";
import { join, resolve } from "node:path";
import { afterAll, expect, test } from "vitest";
import { cleanUp, temporaryFolder } from "../support/processes/server.ts";

afterAll(cleanUp);

const built = (path: string): string => JSON.stringify(resolve("dist", path));

/** Runs `body`, in which `volume.code = "EROFS"` fails the volume. As in Node.js, `rmSync` then gives no code. */
function program(body: string): string[] {
  const script = `
    const volume = { code: null };
    const path = ${JSON.stringify(join(temporaryFolder(), "shop.pacioli"))};
    const failure = (code) => Object.assign(new Error("failed"), { code, syscall: "call", path });
    for (const name of ["rmSync", "unlinkSync", "closeSync", "statSync", "fstatSync", "write"]) {
      const real = fs[name];
      fs[name] = (...args) => {
        if (volume.code === null) return real(...args);
        if (name === "write") return setImmediate(args.at(-1), failure(volume.code));
        if (name === "closeSync") real(...args);
        throw failure(name === "rmSync" ? "" : volume.code);
      };
    }
    require("node:module").syncBuiltinESMExports();
    (async () => {
      const { openLedger } = await import(${built("embedded/index.js")});
      const write = (ledger, id) => ledger.createAccounts([{ id, ledger: 1, code: 1 }]);
      const say = console.log;
      ${body}
    })();`;
  const env = { ...process.env, PACIOLI_NO_ADDON: "1" };
  const result = spawnSync(process.execPath, ["-e", script], {
    encoding: "utf8",
    env,
    timeout: 60_000,
  });
  expect(result.status, result.stderr).toBe(0);
  return result.stdout.trim().split("\n");
}

test("a ledger reports the failed write, closes, and opens again when the volume is back", () => {
  const lines = program(`
    const ledger = await openLedger(path, { onFailure: ({ message }) => say(message) });
    await write(ledger, 1n);
    volume.code = "EROFS";
    await write(ledger, 2n).catch(({ code }) => say(code));
    await ledger.close();
    volume.code = null;
    const again = await openLedger(path);
    say((await again.lookupAccounts([1n, 2n])).map(({ id }) => id).join());
    await again.close();`);
  expect(lines).toEqual([
    expect.stringMatching(/^cannot write .* has turned read-only\); check .*, then restart\.$/),
    "ERR_CLIENT_CLOSED",
    "1",
  ]);
});

test("close() settles even if onFailure throws", () => {
  const lines = program(`
    process.on("uncaughtException", ({ message }) => say(message));
    const ledger = await openLedger(path, { onFailure: (error) => { throw error; } });
    volume.code = "EIO";
    await write(ledger, 1n).catch(() => {});
    await ledger.close();
    say("closed");`);
  expect(lines).toEqual([expect.stringContaining("error 5 (I/O error)"), "closed"]);
});

test("commands name the volume, and not a bug", () => {
  const lines = program(`
    const { explain } = await import(${built("cli/run.js")});
    const { formatFile } = await import(${built("server/format-file.js")});
    const formatted = formatFile({ path, cluster: 0n, replica: 0, replicaCount: 1, development: true });
    volume.code = "EROFS";
    await formatted.catch((error) => say(explain(error)));
    say(explain(failure("EROFS")));`);
  expect(lines).toEqual([
    expect.stringMatching(/^Cannot format .* has turned read-only\); check .*, then try again\.$/),
    expect.stringContaining("is on a file system that is mounted read-only"),
  ]);
});
