/** The shell as a process at a terminal of its own: width, pager, and a user whom the system does not know. */
import { spawn } from "node:child_process";
import { join } from "node:path";
import { afterAll, expect, test } from "vitest";
import {
  cleanUp,
  format,
  mainScript,
  ServerProcess,
  temporaryFolder,
} from "../support/processes/server.ts";

afterAll(cleanUp);

/** What the system says of a user without a home, as in a container that runs as some number. */
const homeless = `
  import os from "node:os";
  import { syncBuiltinESMExports } from "node:module";
  os.homedir = () => { throw new Error("uv_os_homedir returned ENOENT"); };
  syncBuiltinESMExports();
`;

test("answers fit the terminal, long ones are paged, and no home is needed", async () => {
  const path = join(temporaryFolder(), "served.pacioli");
  format(path);
  const server = await ServerProcess.start(path);
  const { HOME: _, XDG_STATE_HOME: __, ...env } = process.env;
  const command = `stty cols 80 rows 10; exec '${process.execPath}' '${mainScript}' repl --addresses=${server.port}`;
  const terminal = spawn("script", ["-qec", command, "/dev/null"], {
    env: {
      ...env,
      TERM: "xterm",
      PAGER: "sed 's/^/paged: /'",
      NODE_OPTIONS: `--import=data:text/javascript,${encodeURIComponent(homeless)}`,
    },
  });
  // A line is typed when the prompt for it has come.
  const ids = Array.from({ length: 12 }, (_, index) => `id=${index + 1} ledger=1 code=1`);
  const lines = [`create_accounts ${ids.join(", ")};`, "lookup_accounts id=7;", "exit"];
  let out = "";
  let seen = 0;
  terminal.stdout.on("data", (chunk: Buffer) => {
    out += chunk.toString();
    const at = out.indexOf("pacioli> \u001b[10G", seen);
    if (at < 0 || lines.length === 0) return;
    seen = at + 1;
    terminal.stdin.write(`${lines.shift()}\r`);
  });
  const code = await new Promise((resolve) => terminal.on("close", resolve));
  expect([code, out]).toEqual([0, expect.stringMatching(/paged: +12 +created/)]);
  const text = out.replaceAll("\r", "");
  expect(text).toMatch(/^id +7\ndebits_posted +0\ncredits_posted +0\nbalance +0\n/m);
  await server.stop();
});
