/** What programs get when they import the package, in whichever way their host does it. */
import { execFileSync, spawnSync } from "node:child_process";
import {
  copyFileSync,
  cpSync,
  existsSync,
  mkdirSync,
  readdirSync,
  readFileSync,
  writeFileSync,
} from "node:fs";
import { join } from "node:path";
import { afterAll, expect, test } from "vitest";
import * as books from "../../src/books/index.ts";
import * as client from "../../src/client/index.ts";
import * as embedded from "../../src/embedded/index.ts";
import { projectRoot } from "../../src/service/project-root.ts";
import {
  cleanUp,
  freshDataFile,
  ServerProcess,
  temporaryFolder,
} from "../support/processes/server.ts";
import { has } from "../support/systems.ts";

afterAll(cleanUp);

/** A program in the project's own folder, where `pacioli` is the project itself. */
function run(program: string, ...options: string[]): unknown {
  const args = [...options, "--input-type=module", "--eval", program];
  return JSON.parse(execFileSync(process.execPath, args, { cwd: projectRoot, encoding: "utf8" }));
}

const mixed = `
  import { createRequire } from "node:module";
  import * as all from "pacioli";
  import * as books from "pacioli/books";
  import * as client from "pacioli/client";
  import * as embedded from "pacioli/embedded";
  const require = createRequire(import.meta.url);
  const ways = [client, embedded, require("pacioli"), require("pacioli/client"), require("pacioli/embedded")];
  ways.push(books, require("pacioli/books"));
  console.log(JSON.stringify(ways.map((way) => way.RequestError === all.RequestError)));`;

test.each([[[]], [["--no-experimental-require-module"]]])(
  "import and require return the same classes, with the options %j",
  (options) => {
    expect(run(mixed, ...options)).toEqual(Array(7).fill(true));
  },
);

test("every name of the sources can be imported", () => {
  const names = run(`
    import * as client from "pacioli/client";
    import * as embedded from "pacioli";
    import * as books from "pacioli/books";
    const names = (entry) => Object.keys(entry).filter((name) => !["default", "module.exports"].includes(name));
    console.log(JSON.stringify([names(client), names(embedded), names(books)]));`);
  expect(names).toEqual([client, embedded, books].map((entry) => Object.keys(entry).sort()));
});

test("the engine and the addon are loaded with the first ledger", () => {
  const program = `
    import { readFileSync } from "node:fs";
    import { createRequire } from "node:module";
    import { sep } from "node:path";
    import { openLedger } from "pacioli";
    const { cache } = createRequire(import.meta.url);
    const loaded = () =>
      [sep + "ledger-", "pacioli.node"].map((part) => Object.keys(cache).some((path) => path.includes(part)));
    const before = loaded();
    const ledger = await openLedger(":memory:");
    console.log(JSON.stringify([before, loaded()]));
    await ledger.close();`;
  expect(run(program)).toEqual([
    [false, false],
    [true, has.addon],
  ]);
});

test("books over a client do not load the engine", async () => {
  const { port } = await ServerProcess.start(freshDataFile());
  const program = `
    import { readFileSync } from "node:fs";
    import { createRequire } from "node:module";
    import { openBooks } from "pacioli/books";
    import { createClient } from "pacioli/client";
    const { cache } = createRequire(import.meta.url);
    const isEngine = (path) => path.endsWith(".cjs") && /StateMachine|StorageEngine/.test(readFileSync(path, "utf8"));
    const loaded = [];
    for (const where of [createClient({ cluster_id: 0n, replica_addresses: [${port}] }), ":memory:"]) {
      const books = await openBooks(where);
      await books.define({ zone: "UTC", currencies: { USD: 2 }, accounts: { "cash:*": { type: "asset" } } });
      await books.post("first", { lines: [{ debit: "cash:a", credit: "cash:b", amount: "1 USD" }] });
      loaded.push(Object.keys(cache).some(isEngine));
      await books.close();
    }
    console.log(JSON.stringify(loaded));`;
  expect(run(program)).toEqual([false, true]);
});

test("what a server alone needs is in none of the files", () => {
  const { dependencies } = JSON.parse(readFileSync(join(projectRoot, "package.json"), "utf8"));
  const required = run(`
    import { readdirSync, readFileSync } from "node:fs";
    const texts = readdirSync("dist/package").filter((name) => name.endsWith(".cjs")).map((name) => readFileSync("dist/package/" + name, "utf8"));
    console.log(JSON.stringify(texts.flatMap((text) => [...text.matchAll(/^.*\\brequire\\("([^"]+)"\\)/gm)].map(([, name]) => name))));`);
  expect(required).not.toHaveLength(0);
  for (const name of required as string[]) {
    expect(name).toMatch(/^(node:|\.\/|url$)/);
    expect(Object.keys(dependencies)).not.toContain(name);
  }
});

test("types need no others: a project may not have those of Node.js", () => {
  const dist = join(projectRoot, "dist");
  const names = readdirSync(dist, { recursive: true, encoding: "utf8" });
  const types = names.filter((name) => name.endsWith(".d.cts"));
  expect(types).toContain(join("client", "index.d.cts"));
  expect(types).toContain(join("books", "index.d.cts"));
  const code = types.map((name) =>
    readFileSync(join(dist, name), "utf8").replace(/\/\*.*?\*\//gs, ""),
  );
  expect(code.filter((text) => /\b(NodeJS|Buffer)\b|"node:/.test(text))).toEqual([]);
});

test("installing it runs nothing: pnpm fails, and npm warns, for packages that want to", () => {
  const { scripts } = JSON.parse(readFileSync(join(projectRoot, "package.json"), "utf8"));
  expect(Object.keys(scripts)).toContain("prepare");
  expect(Object.keys(scripts).filter((name) => /install$/.test(name))).toEqual([]);
  expect(existsSync(join(projectRoot, "binding.gyp"))).toBe(false);
});

test("the client loads where only the compiled code may be read", () => {
  const folder = temporaryFolder();
  const installed = join(folder, "node_modules", "pacioli");
  mkdirSync(installed, { recursive: true });
  copyFileSync(join(projectRoot, "package.json"), join(installed, "package.json"));
  cpSync(join(projectRoot, "dist"), join(installed, "dist"), { recursive: true });
  const program = join(folder, "program.mjs");
  writeFileSync(program, `import { id } from "pacioli/client"; console.log(typeof id());`);
  const flag = process.allowedNodeEnvironmentFlags.has("--permission")
    ? "--permission"
    : "--experimental-permission";
  const readable = [`${installed}/dist/`, `${installed}/package.json`, program].map(
    (path) => `--allow-fs-read=${path}`,
  );
  const { stdout, stderr } = spawnSync(
    process.execPath,
    [flag, "--no-warnings", ...readable, program],
    { cwd: folder, encoding: "utf8" },
  );
  expect({ stdout, stderr }).toEqual({ stdout: "bigint\n", stderr: "" });
});

test("a copy from git that was not compiled says so, and what to do", () => {
  const folder = temporaryFolder();
  const installed = join(folder, "node_modules", "pacioli");
  // All of dist/ that git has.
  cpSync(join(projectRoot, "dist", "entry"), join(installed, "dist", "entry"), { recursive: true });
  copyFileSync(join(projectRoot, "package.json"), join(installed, "package.json"));
  for (const [name, text] of [
    [
      "imports.mjs",
      `import { createClient, openLedger } from "pacioli"; openLedger(createClient);`,
    ],
    ["requires.cjs", `require("pacioli/client");`],
    ["books.mjs", `import { openBooks } from "pacioli/books"; openBooks(":memory:");`],
  ] as const) {
    writeFileSync(join(folder, name), text);
    const { status, stderr } = spawnSync(process.execPath, [name], {
      cwd: folder,
      encoding: "utf8",
    });
    expect(status).toBe(1);
    expect(stderr).toContain("came from git and is not compiled; allow its 'prepare' script");
  }
});
