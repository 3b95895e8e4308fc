/**
 * biome.json and scripts/lint/ enforce the layers of docs/internals/architecture.md. A wrong rule passes silently, so
 * this test lints a small tree of violations with the real configuration.
 */
import { spawnSync } from "node:child_process";
import { cpSync, mkdirSync, mkdtempSync, rmSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { dirname, join, sep } from "node:path";
import { afterAll, beforeAll, expect, test } from "vitest";

const root = join(import.meta.dirname, "..");

/** Samples: a layer, some that it may import, and some that it must not. */
const samples: Readonly<Record<string, readonly [string[], string[]]>> = {
  core: [["core"], ["protocol", "native"]],
  wal: [
    ["core", "io"],
    ["bus", "storage"],
  ],
  storage: [["wal"], ["bus", "ledger"]],
  ledger: [["protocol"], ["native", "storage"]],
  consensus: [
    ["bus", "ledger"],
    ["service", "server"],
  ],
  client: [["wire"], ["io", "service", "server"]],
  backup: [["server"], ["client", "embedded"]],
  embedded: [
    ["backup", "client"],
    ["books", "cli"],
  ],
  books: [["client"], ["embedded", "formats"]],
  formats: [["io"], ["client", "formats/sheets", "tools/copy"]],
  "tools/copy": [
    ["formats", "formats/sheets", "books"],
    ["server", "tools/restore", "cli"],
  ],
  "edges/feeds": [["formats"], ["books", "tools/copy", "edges/gateway"]],
  cli: [
    ["core", "tools/restore", "edges/gateway"],
    ["unknown", "tools/unknown"],
  ],
};
const deterministic = ["consensus", "wal", "storage", "ledger"];

const nondeterministic = [
  ...["Date.now();", "globalThis.Date;", "performance.now();", "process.hrtime();"],
  ...["setTimeout(f);", "setInterval(f);", "setImmediate(f);"],
  ...["queueMicrotask(f);", "process.nextTick(f);", "const { nextTick: t } = process;"],
  ...["Math.random();", "globalThis.Math.random();", "c.randomUUID();", "c.getRandomValues(b);"],
  ...["randomBytes(4);", "randomFillSync(b);"],
  ...["Promise.resolve();", "let p: Promise<void>;", "await p;", "for await (const a of b) f(a);"],
  ...["async function g() {}", "export default async function () {}", "f(async function () {});"],
  ...["f(async () => 1);", "f({ async m() {} });", "class C { /** M. */ private async m() {} }"],
  ...["f(1n);", "f(0xffn);", "let x: bigint;", "let y: 1n;", "BigInt(1);"],
  ...[
    "new BigInt64Array(1);",
    "new BigUint64Array(1);",
    "v.getBigUint64(0);",
    "v.setBigInt64(0, x);",
  ],
];

/** A line of source, and whether the rules reject it. */
type Line = readonly [text: string, rejected: boolean];
const rejected = (text: string): Line => [text, true];
const accepted = (text: string): Line => [text, false];

/** @param up - The way from the file to src/. */
function linesOf(layer: string, up: string): Line[] {
  const isDeterministic = deterministic.includes(layer);
  const [allowed, forbidden] = samples[layer]!;
  const importOf = (other: string): string => `import "${up}/${other}/a.ts";`;
  return [
    ...allowed.map(importOf).map(accepted),
    ...forbidden.map(importOf).map(rejected),
    rejected(`import { a } from "${up}/../test/support/a.ts";`),
    rejected(`import { b } from "${up}/../bench/a.ts";`),
    rejected('import { c } from "./a.js";'),
    rejected(`import { d } from "${up}/core/a";`),
    accepted('import { e } from "./a.ts";'),
    ['import type { Stats } from "node:fs";', isDeterministic || layer === "core"],
    ['import { open } from "node:fs/promises";', isDeterministic || layer === "core"],
    ["Date.now();", isDeterministic],
    rejected(`type T = import("${up}/../test/a.ts").T;`),
  ];
}

const tree: Record<string, readonly Line[]> = {
  "src/io/forms.ts": [
    'import type { A } from "../cli/a.ts";',
    'import * as b from "../cli/a.ts";',
    'import c from "../cli/deep/a.ts";',
    'import "../cli/a.ts";',
    'export { d } from "../cli/a.ts";',
    'export type { E } from "../cli/a.ts";',
    'export * from "../cli/a.ts";',
    'await import("../cli/a.ts");',
    'const { f } = await import("../cli/a.ts");',
    "await import(`../cli/a.ts`);",
  ].map(rejected),
  "src/unknown/a.ts": [rejected("f();")],
  "src/wal/banned.ts": nondeterministic.map(rejected),
  "src/wal/exempt.test.ts": ['import "../cli/a.ts";', ...nondeterministic].map(accepted),
  "src/wal/similar.ts": [
    "// Date.now(), async, 1n",
    'f("Promise", /Date/, updateDated, this.random, Math.min);',
    'function asyncish() { f("async"); }',
  ].map(accepted),
  "src/io/cycle-a.ts": [rejected('import { b } from "./cycle-b.ts";')],
  "src/io/cycle-b.ts": [rejected('export * from "./cycle-c.ts";')],
  "src/io/cycle-c.ts": [rejected('await import("./cycle-a.ts");')],
  "src/io/types-a.ts": [accepted('import { b } from "./types-b.ts";')],
  "src/io/types-b.ts": [accepted('import type { A } from "./types-a.ts";')],
};
for (const layer of Object.keys(samples)) {
  const up = layer.replace(/[^/]+/g, "..");
  tree[`src/${layer}/top.ts`] = linesOf(layer, up);
  tree[`src/${layer}/deep/nested.ts`] = linesOf(layer, `../${up}`);
}

const folder = mkdtempSync(join(tmpdir(), "pacioli-lint-"));
let errors: string[] = [];

const checkLayers = (cwd: string) =>
  spawnSync(process.execPath, [join(root, "scripts/lint/layers.mjs")], { cwd, encoding: "utf8" });

beforeAll(() => {
  for (const path of ["biome.json", "scripts/lint"]) {
    cpSync(join(root, path), join(folder, path), { recursive: true });
  }
  for (const [path, lines] of Object.entries(tree)) {
    mkdirSync(dirname(join(folder, path)), { recursive: true });
    writeFileSync(join(folder, path), lines.map(([text]) => `${text}\n`).join(""));
  }
  const biome = join(root, "node_modules/@biomejs/biome/bin/biome");
  const args = [biome, "lint", "--reporter=github", "--max-diagnostics=none", "src"];
  const { stdout, stderr } = spawnSync(process.execPath, args, { cwd: folder, encoding: "utf8" });
  const ours = /^::error title=[\w/]*(?:plugin|noImportCycles),/;
  errors = stdout
    .replaceAll(sep, "/")
    .split("\n")
    .filter((line) => ours.test(line));
  expect(errors.length, stderr).toBeGreaterThan(0);
  const layers = checkLayers(folder);
  expect(layers.status).toBe(1);
  errors.push(...layers.stderr.replace(/:(\d+):/g, ",line=$1,").split("\n"));
});

afterAll(() => rmSync(folder, { recursive: true }));

test("src/ follows its layers", () => {
  expect(checkLayers(root)).toMatchObject({ stderr: "", status: 0 });
});

test.each([
  [5, 0],
  [6, 1],
])("a circle of %i files in books/ that import only types gets %i messages", (count, messages) => {
  const cwd = join(folder, `circle-${count}`);
  mkdirSync(join(cwd, "src/books"), { recursive: true });
  for (let at = 0; at < count; at += 1) {
    const verb = at % 2 === 0 ? "import" : "export";
    const text = `${verb} type { T } from "./${(at + 1) % count}.ts";\n`;
    writeFileSync(join(cwd, `src/books/${at}.ts`), text);
  }
  writeFileSync(join(cwd, "src/books/outside.ts"), 'import type { T } from "./0.ts";\n');
  const { status, stderr } = checkLayers(cwd);
  expect(stderr.match(/books\/5\.ts form a circle/g) ?? []).toHaveLength(messages);
  expect(status).toBe(messages);
});

test.each(Object.entries(tree))("the lint rejects exactly the violations in %s", (path, lines) => {
  const misjudged = lines.filter(
    ([, isRejected], index) =>
      isRejected !== errors.some((error) => error.includes(`${path},line=${index + 1},`)),
  );
  expect(misjudged).toEqual([]);
});
