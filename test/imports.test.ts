/**
 * Biome enforces the layers of docs/internals/architecture.md (biome.json, scripts/lint/). A rule with a wrong pattern
 * passes silently, so this test lints a small tree of violations with the real configuration.
 */
import { spawnSync } from "node:child_process";
import { cpSync, mkdirSync, mkdtempSync, readdirSync, rmSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { dirname, join } from "node:path";
import { afterAll, beforeAll, expect, test } from "vitest";

const root = join(import.meta.dirname, "..");

const upToWire = ["core", "protocol", "native", "wire"];
const belowConsensus = [...upToWire, "io", "bus", "wal", "storage", "ledger"];

/** The other folders that each folder of src/ may import. */
const allowed: Readonly<Record<string, readonly string[]>> = {
  core: [],
  protocol: ["core"],
  native: ["core"],
  wire: ["core", "protocol", "native"],
  io: upToWire,
  bus: [...upToWire, "io"],
  wal: [...upToWire, "io"],
  storage: [...upToWire, "io", "wal"],
  // Declares the storage interface that it uses.
  ledger: ["core", "protocol"],
  consensus: belowConsensus,
  server: [...belowConsensus, "consensus"],
  client: upToWire,
  backup: [...belowConsensus, "consensus", "server"],
  embedded: [...belowConsensus, "consensus", "server", "client", "backup"],
  cli: [...belowConsensus, "consensus", "server", "client", "backup", "embedded"],
};
const layers = Object.keys(allowed);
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
  return [
    ...layers.map(
      (other): Line => [
        `import { ${other} } from "${up}/${other}/a.ts";`,
        other !== layer && !allowed[layer]!.includes(other),
      ],
    ),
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
for (const layer of layers) {
  tree[`src/${layer}/top.ts`] = linesOf(layer, "..");
  tree[`src/${layer}/deep/nested.ts`] = linesOf(layer, "../..");
}

const folder = mkdtempSync(join(tmpdir(), "pacioli-lint-"));
let errors: string[] = [];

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
  const ours = /^::error title=[\w/]*(?:plugin|noRestrictedImports|noImportCycles),/;
  errors = stdout.split("\n").filter((line) => ours.test(line));
  expect(errors.length, stderr).toBeGreaterThan(0);
});

afterAll(() => rmSync(folder, { recursive: true }));

test("every folder of src/ is a layer", () => {
  const names = readdirSync(join(root, "src")).filter((name) => !name.startsWith("."));
  expect(names.sort()).toEqual(layers.toSorted());
});

test.each(Object.entries(tree))("Biome rejects exactly the violations in %s", (path, lines) => {
  const misjudged = lines.filter(
    ([, isRejected], index) =>
      isRejected !== errors.some((error) => error.includes(`${path},line=${index + 1},`)),
  );
  expect(misjudged).toEqual([]);
});
