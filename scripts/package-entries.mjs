// Builds the package's entry points from the compiled sources:
//
//   dist/package/*.cjs     the client, the embedded ledger, books and what they share, bundled as CommonJS
//   dist/entry/*.cjs       pass that on, or say that it was not made
//   dist/**/*.d.cts        types, as every TypeScript from 4.9 on can read them
//
// Both `import` and `require` load CommonJS. So there is one copy of every class, and `instanceof` works, even in Jest
// and other hosts whose `require` supports only CommonJS.
//
// Bundlers take the compiled modules themselves (condition "module" of package.json), since some cannot put CommonJS
// into a module. `@noble/hashes` is bundled, with its notice, because not every host can require it.
// Usage: node scripts/package-entries.mjs
import {
  existsSync,
  mkdirSync,
  readdirSync,
  readFileSync,
  realpathSync,
  rmSync,
  statSync,
  writeFileSync,
} from "node:fs";
import { createRequire } from "node:module";
import { dirname, join } from "node:path";
import { fileURLToPath } from "node:url";

const dist = join(dirname(fileURLToPath(import.meta.url)), "..", "dist");
const folder = join(dist, "package");
const entries = ["client", "client-0.16", "embedded", "books"];

/**
 * The sources of the .cjs files. Those files are kept in git, because a package manager that may not run the package's
 * scripts installs a git dependency with nothing else in dist/.
 */
const entryFiles = (name) => ({
  [`${name}.cjs`]: `// Made by scripts/package-entries.mjs, and kept in git for copies that are not compiled.
try {
  module.exports = require("../package/${name}.cjs");
} catch (error) {
  throw require("./not-compiled.cjs")(error);
}
// Never executed: Node reads here which names can be imported.
0 && (module.exports = {
  ${exportsOf(name).join(",\n  ")},
});
`,
  [`${name}.d.cts`]: `export * from "../${name}/index.cjs";\n`,
  [`${name}.d.mts`]: `export * from "./${name}.cjs";\n`,
});

function exportsOf(name) {
  return Object.keys(createRequire(import.meta.url)(join(folder, `${name}.cjs`))).sort();
}

const notCompiled = `// Made by scripts/package-entries.mjs, and kept in git for copies that are not compiled.
const { existsSync } = require("node:fs");
const { join } = require("node:path");

/** @returns What to throw in place of \`error\`, which loading the compiled code threw. */
module.exports = (error) => {
  if (error?.code !== "MODULE_NOT_FOUND" || existsSync(join(__dirname, "..", "package"))) return error;
  const remedy = /[\\\\/]node_modules[\\\\/]/.test(__dirname)
    ? "allow its 'prepare' script and install it again, or install a packed tarball"
    : "run 'npm run build' in it";
  const text = \`this copy of pacioli came from git and is not compiled; \${remedy}.\`;
  return Object.assign(new Error(text), { code: "ERR_NOT_COMPILED" });
};
`;

function writeEntries() {
  const target = join(dist, "entry");
  mkdirSync(target, { recursive: true });
  const files = Object.assign({ "not-compiled.cjs": notCompiled }, ...entries.map(entryFiles));
  for (const [name, text] of Object.entries(files)) writeFileSync(join(target, name), text);
}

async function bundle() {
  const { rolldown } = await import("rolldown");
  const input = Object.fromEntries(entries.map((name) => [name, join(dist, name, "index.js")]));
  const build = await rolldown({ input, platform: "node" });
  const notice = readFileSync(join(dist, "..", "node_modules/@noble/hashes/LICENSE"), "utf8");
  await build.write({
    dir: folder,
    format: "cjs",
    exports: "named",
    comments: { jsdoc: false },
    entryFileNames: "[name].cjs",
    chunkFileNames: "[name]-[hash].cjs",
    banner: ({ moduleIds }) =>
      moduleIds.some((id) => id.includes("@noble")) ? `/*! @noble/hashes: ${notice}*/` : "",
  });
  await build.close();
}

/**
 * TypeScript allows `require` only for modules whose declarations end in .d.cts. Before version 5 it also rejects
 * declarations that import from a .ts file. So every declaration reachable from an entry gets a .d.cts copy.
 */
function writeTypes() {
  for (const entry of readdirSync(dist, { recursive: true })) {
    if (entry.endsWith(".d.cts") && dirname(entry) !== "entry") rmSync(join(dist, entry));
  }
  const waiting = entries.map((entry) => join(dist, entry, "index"));
  const done = new Set();
  for (let name = waiting.pop(); name !== undefined; name = waiting.pop()) {
    if (done.has(name)) continue;
    done.add(name);
    const text = readFileSync(`${name}.d.ts`, "utf8");
    const twin = text.replace(/(from|import\()(\s*)"(\.[^"]*)\.ts"/g, (_, word, space, path) => {
      waiting.push(join(dirname(name), path));
      return `${word}${space}"${path}.cjs"`;
    });
    writeFileSync(`${name}.d.cts`, twin);
  }
}

/** Of what all is made from: the compiler notes there whatever it has written anew. */
function sourceState() {
  const own = realpathSync(fileURLToPath(import.meta.url));
  return [join(dist, ".tsbuildinfo"), own].map((file) => statSync(file).mtimeMs).join(" ");
}

const stamp = join(folder, ".stamp");
if (!existsSync(stamp) || readFileSync(stamp, "utf8") !== sourceState()) {
  rmSync(folder, { recursive: true, force: true });
  await bundle();
  writeEntries();
  writeTypes();
  writeFileSync(stamp, sourceState());
}
