// The layers of src/, declared once, and the check that imports follow them. `node scripts/lint/layers.mjs [FOLDER]`
// prints each violation in FOLDER (default: src) and exits with 1 if there is one. Tests may import anything.
// It also limits the circles of imports in books/. Biome forbids those at run time, but does not count imports of types.
import { readdirSync, readFileSync } from "node:fs";
import { isBuiltin } from "node:module";
import { join, posix, sep } from "node:path";
import { parseSync } from "rolldown/utils";

/**
 * Each folder may import the folders listed for it, and whatever those may import. Lowest first. A file belongs to the
 * longest name that its path begins with.
 */
const layers = {
  core: [],
  protocol: ["core"],
  native: ["core"],
  wire: ["protocol", "native"],
  dial: ["wire"],
  service: ["wire"],

  io: ["dial"],
  bus: ["io"],
  wal: ["io"],
  storage: ["wal"],
  ledger: ["protocol"], // It declares the storage interface that it uses.
  consensus: ["bus", "storage", "ledger"],
  server: ["consensus", "service"],
  backup: ["server"],

  client: ["dial"],
  "client-0.16": ["client"],
  books: ["client"],
  embedded: ["backup", "client"],
  "books/index.ts": ["books", "embedded"], // Only the entry point knows the embedded ledger.

  formats: ["io", "service"],
  "formats/sheets": ["formats", "books"],
  "formats/columns": ["formats", "books"],

  "tools/copy": ["formats/sheets"],
  "tools/journal-import": ["formats/sheets", "formats/columns"],
  "tools/reconcile": ["formats/sheets", "formats/columns"],
  "tools/restore": ["embedded", "tools/copy"],
  "tools/status": ["client", "consensus"],
  "tools/inspect": ["formats", "server"],
  "tools/shell": ["formats", "client"],
  "tools/benchmark": ["formats", "client", "ledger"],
  "tools/demo": ["books"],

  "edges/gateway": ["formats/sheets", "tools/status"],
  "edges/feeds": ["formats", "client"],
  "edges/connector": ["client", "service"],
};
layers.cli = Object.keys(layers);

/** The simulator runs these, so they reach the system only through what they are given. */
const withoutNode = ["core", "wal", "storage", "ledger", "consensus"];

/** A reader must take in the files of a circle together. So this limits how many files can all reach each other. */
const circleFilesMax = 5;
const withSmallCircles = "books/";

const reach = new Map();
for (const [layer, below] of Object.entries(layers)) {
  reach.set(layer, new Set([layer, ...below.flatMap((other) => [...reach.get(other)])]));
}

function layerOf(path) {
  return Object.hasOwn(layers, path) || !path.includes("/") ? path : layerOf(posix.dirname(path));
}

/** The modules that a file names, each with its offset. imports.grit forbids the forms that this does not see. */
function importsOf(file, text) {
  const { staticImports, staticExports, dynamicImports } = parseSync(file, text).module;
  return [...staticImports, ...staticExports.flatMap(({ entries }) => entries), ...dynamicImports]
    .flatMap(({ moduleRequest }) => moduleRequest ?? [])
    .map(({ start, end }) => ({ start, name: text.slice(start + 1, end - 1) }));
}

function faultOf(file, layer, name) {
  if (isBuiltin(name) && withoutNode.includes(layer)) return `${layer} may not use Node.js modules`;
  if (!name.startsWith(".")) return null;
  if (!name.endsWith(".ts")) return "import the .ts file";
  const target = layerOf(posix.join(posix.dirname(file), name));
  return reach.get(layer).has(target) ? null : `${layer} may not import ${name}`;
}

const folder = process.argv[2] ?? "src";

function report(file, line, fault) {
  console.error(`${folder}/${file}:${line}: ${fault}; see scripts/lint/layers.mjs.`);
  process.exitCode = 1;
}

/** The files that each file of `withSmallCircles` imports. */
const imported = new Map();

for (const path of readdirSync(folder, { recursive: true })) {
  if (!path.endsWith(".ts") || path.endsWith(".test.ts")) continue;
  const file = path.replaceAll(sep, "/");
  const layer = layerOf(file);
  if (!reach.has(layer)) {
    report(file, 1, `${layer} is not a declared layer`);
    continue;
  }
  const text = readFileSync(join(folder, path), "utf8");
  const imports = importsOf(file, text);
  if (file.startsWith(withSmallCircles))
    imported.set(
      file,
      imports.map(({ name }) => posix.join(posix.dirname(file), name)),
    );
  for (const { start, name } of imports) {
    const fault = faultOf(file, layer, name);
    if (fault !== null) report(file, text.slice(0, start).split("\n").length, fault);
  }
}

function reachedFrom(file) {
  const files = new Set([file]);
  for (const each of files) for (const other of imported.get(each) ?? []) files.add(other);
  return files;
}

const reached = new Map([...imported.keys()].map((file) => [file, reachedFrom(file)]));
for (const [file, others] of reached) {
  const circle = [...others].filter((other) => reached.get(other)?.has(file)).sort();
  if (circle.length > circleFilesMax && circle[0] === file) {
    const advice = "give the types that they share a file of their own";
    report(
      file,
      1,
      `${circle.join(", ")} form a circle of more than ${circleFilesMax} files; ${advice}`,
    );
  }
}
