/** Command lines that were written for TigerBeetle. */
import { spawn } from "node:child_process";
import { once } from "node:events";
import { symlinkSync } from "node:fs";
import { join, resolve } from "node:path";
import { text } from "node:stream/consumers";
import { afterAll, expect, test } from "vitest";
import { translate } from "../../src/cli/tigerbeetle/arguments.ts";
import { nextOutput } from "../support/children.ts";
import { pacioliHere } from "../support/processes/command-here.ts";
import {
  cleanUp,
  freshDataFile,
  killAtCleanUp,
  temporaryFolder,
} from "../support/processes/server.ts";

afterAll(cleanUp);

test.each([
  ["start", "--experimental --log-debug --log-trace --aof=false f", "--log-level=debug f"],
  ["start", "--log-debug=false -- --aof", "-- --aof"],
  [
    "benchmark",
    "--transfer-count=1_000 --id-order=tbid --validate",
    "--transfers=1_000 --id-order=time",
  ],
  ["format", "--cluster 7 --replica-count=1 f", "--cluster 7 --replica-count=1 f"],
])("%s %s", (command, theirs, ours) => {
  expect(translate(command, theirs.split(" "))).toEqual({ args: ours.split(" ") });
});

test("format, recover and version take their options, and start refuses what it cannot keep", async () => {
  const run = (line: string) => pacioliHere([...line.split(" "), join(temporaryFolder(), "file")]);
  const formatted = await run("format --replica=0 --replica-count=1 --development=true");
  expect(formatted.stdout).toContain(
    `cluster ${/--cluster=(\d{20,})/.exec(formatted.stderr)![1]}\n`,
  );
  expect(
    await run("recover --cluster=0 --addresses=1,2,3 --replica=2 --replica-count=3 --development"),
  ).toMatchObject({ status: 0, stderr: "" });
  expect(await pacioliHere(["version", "--verbose", "--json=false"])).toEqual(
    await pacioliHere(["version"]),
  );
  expect(await run("start --addresses=0 --aof")).toMatchObject({
    status: 1,
    stderr: expect.stringContaining("pacioli backup"),
  });
});

test("a link named tigerbeetle prints the port, answers their shell, and stops with its input", async () => {
  const link = join(temporaryFolder(), "tigerbeetle");
  symlinkSync(resolve("scripts/pacioli.mjs"), link);
  const options =
    "--addresses=0 --development --cache-grid=16_384kib --cache-transfers=1MiB --limit-request=32KiB";
  const server = spawn(process.execPath, [link, "start", ...options.split(" "), freshDataFile()]);
  killAtCleanUp(server);
  const log = text(server.stderr);
  const port = await nextOutput(server);
  expect(port).toMatch(/^\d+\n$/);
  const repl = (command: string) =>
    pacioliHere([
      "tigerbeetle",
      "repl",
      "--cluster=0",
      `--addresses=${port.trim()}`,
      `--command=${command}`,
    ]);
  expect((await repl("create_accounts id=1 ledger=7 code=3 flags=history")).stdout).toMatch(
    /^{\n {2}"timestamp": "\d+",\n {2}"status": "tigerbeetle.CreateAccountStatus.created"\n}\n$/,
  );
  expect(JSON.parse((await repl("lookup_accounts id=1")).stdout)).toMatchObject({
    id: "1",
    ledger: "7",
    flags: ["history"],
  });
  expect(await repl("create_accounts id=1 ledger=8 code=3")).toMatchObject({ status: 0 });
  expect(await repl("lookup_accounts id=2")).toMatchObject({ status: 1, stdout: "" });
  server.stdin.end();
  expect(await once(server, "exit")).toEqual([0, null]);
  expect(await log).toContain("ignoring --cache-transfers, --limit-request:");
});
