/** The published test program of tigerbeetle-node 0.16.66, unmodified, over `pacioli/client-0.16`. It needs the registry. */
import { spawnSync } from "node:child_process";
import { copyFileSync, readFileSync, writeFileSync } from "node:fs";
import { join, resolve } from "node:path";
import { afterAll, expect, test } from "vitest";
import * as own from "../../src/client-0.16/index.ts";
import {
  cleanUp,
  freshDataFile,
  ServerProcess,
  temporaryFolder,
} from "../support/processes/server.ts";
import { releaseTest } from "../support/sweeps.ts";
import { installOfficial, type SuiteResult, withSuite } from "./official-suite.ts";

afterAll(cleanUp);

let installed: string | undefined;
function officialFile(name: string): string {
  installed ??= installOfficial(["0.16.66"]);
  return join(installed, "node_modules", "client-0.16.66", name);
}

const entry = (name: string): string => JSON.stringify(resolve(`dist/entry/${name}.cjs`));

/** @returns A folder with the program as test.js, beside these files. */
function folderWith(files: Record<string, string>): string {
  const folder = temporaryFolder();
  copyFileSync(officialFile("dist/test.js"), join(folder, "test.js"));
  for (const [name, text] of Object.entries({ ...files, "package.json": '{"type":"commonjs"}' }))
    writeFileSync(join(folder, name), text);
  return folder;
}

function expectAllPassed({ code, output, passed }: SuiteResult): void {
  expect(code, output).toBe(0);
  expect(passed).toBe(
    readFileSync(officialFile("dist/test.js"), "utf8").match(/^test\(/gm)!.length,
  );
}

test("it works over a server, imported and required, and loads no server code", async () => {
  const { port } = await ServerProcess.start(freshDataFile());
  const program = `
    import { readFileSync } from "node:fs";
    import { createRequire } from "node:module";
    import { createClient, CreateAccountError } from "pacioli/client-0.16";
    const require = createRequire(import.meta.url);
    const client = createClient({ cluster_id: 0n, replica_addresses: [${port}] });
    const [{ index, result }] = await client.createAccounts([1n, 1n].map((id) => ({ id, ledger: 1, code: 1 })));
    const isEngine = (path) => path.endsWith(".cjs") && /StateMachine|StorageEngine/.test(readFileSync(path, "utf8"));
    const isSame = require("pacioli/client-0.16").createClient === createClient;
    console.log(index, CreateAccountError[result], isSame, Object.keys(require.cache).some(isEngine));`;
  const args = ["--input-type=module", "--eval", program];
  expect(spawnSync(process.execPath, args, { encoding: "utf8" })).toMatchObject({
    stdout: "1 exists true false\n",
    stderr: "",
  });
});

releaseTest("the published tests pass over a server", async () => {
  const folder = folderWith({ "index.js": `module.exports = require(${entry("client-0.16")});` });
  const result = await withSuite(async (runSuite) => {
    const server = await ServerProcess.start(freshDataFile());
    const program = join(folder, "test.js");
    return runSuite(`${server.port}`, { program }).finally(() => server.stop());
  });
  expectAllPassed(result);
});

releaseTest("the published tests pass over an embedded ledger", async () => {
  const folder = folderWith({
    "index.js": `Object.assign(exports, require(${entry("client-0.16")}));`,
    // One test makes a second client, for a cluster that does not exist.
    "main.js": `require(${entry("embedded")}).openLedger(process.env.TB_ADDRESS).then((ledger) => {
      const client = require(".");
      const { adaptClient, createClient } = client;
      client.createClient = (args) => (args.cluster_id === 0n ? adaptClient(ledger) : createClient(args));
      require("./test.js");
    });`,
  });
  const program = join(folder, "main.js");
  expectAllPassed(
    await withSuite((runSuite) => runSuite(join(temporaryFolder(), "0.pacioli"), { program })),
  );
});

releaseTest("every published name is there, and the published program compiles", async () => {
  const { default: enums } = await import(officialFile("dist/bindings.js"));
  for (const name of Object.keys(enums))
    expect((own as Record<string, unknown>)[name], name).toEqual(enums[name]);
  const declared = ["index", "bindings"].flatMap((name) => [
    ...readFileSync(officialFile(`dist/${name}.d.ts`), "utf8").matchAll(
      /^export (?:declare )?\w+ (\w+)/gm,
    ),
  ]);
  expect(declared.length).toBeGreaterThan(20);
  const folder = folderWith({
    "index.ts": `export { ${declared.map(([, name]) => name).join(", ")} } from ${entry("client-0.16")};`,
    "program.ts": readFileSync(officialFile("src/test.ts"), "utf8"),
  });
  const compiler = resolve("node_modules/typescript/bin/tsc");
  const options = ["--noEmit", "--strict", "--useUnknownInCatchVariables", "false"];
  const node = ["--module", "nodenext", "--types", "node", "--typeRoots"];
  const args = [compiler, ...options, ...node, resolve("node_modules/@types"), "program.ts"];
  expect(spawnSync(process.execPath, args, { cwd: folder, encoding: "utf8" })).toMatchObject({
    stdout: "",
    status: 0,
  });
});
