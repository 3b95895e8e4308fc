// Bundles the compiled `pacioli` command, more than 200 modules, into a few files in dist/command/, which halves its
// start time. dist/cli/main.js runs the same command unbundled, with module names in profiles and traces.
//
// Packages that are not among the dependencies, such as the certificate library, are bundled with their licences. So an
// installed package has every command, and users of the client install nothing for them.
import {
  existsSync,
  mkdirSync,
  readdirSync,
  readFileSync,
  renameSync,
  rmSync,
  writeFileSync,
} from "node:fs";
import { dirname, join } from "node:path";
import { fileURLToPath } from "node:url";
import { rolldown } from "rolldown";
import { notice, packageList, packagesOf } from "./licences.mjs";

const dist = join(dirname(fileURLToPath(import.meta.url)), "..", "dist");
// The same depth in dist/ as the modules, because the addon's path is relative to it.
const folder = join(dist, "command");
const entry = "main.js";

const read = (...path) => readFileSync(join(...path), "utf8");
const { dependencies } = JSON.parse(read(dist, "..", "package.json"));
const installed = Object.keys(dependencies);

/** Fastify loads these on demand, for features that the gateway does not use. */
const unused = ["pino", "light-my-request", /^@fastify\/(ajv|fast-json-stringify)-compiler$/];

const input = join(dist, "cli", entry);
const build = await rolldown({
  input,
  platform: "node",
  // `pg` names its optional binding, which is never loaded here.
  external: [
    /^node:/,
    "pg-native",
    ...unused,
    ...installed.map((name) => new RegExp(`^${name}(/|$)`)),
  ],
  plugins: [
    {
      name: "parent-outside",
      // This module records the parent process before the rest loads, and must exist only once.
      resolveId: {
        filter: { id: /^\.\/parent\.js$/ },
        handler: () => ({ id: "../service/parent.js", external: "relative" }),
      },
    },
  ],
  // This package builds its Brotli tables when it loads, although Node.js does that work for us.
  treeshake: {
    moduleSideEffects: [{ test: /hyparquet-compressors|hysnappy/, sideEffects: false }],
  },
  checks: { pluginTimings: false },
});
const { output } = await build.generate({
  format: "esm",
  entryFileNames: entry,
  chunkFileNames: "[name]-[hash].js",
  comments: false,
  // Each file takes about a millisecond to load, so what every command needs is one. The entry stays apart: a chunk
  // that imported it would wait for its top-level await.
  codeSplitting: {
    groups: [{ name: "common", tags: ["$initial"], test: (id) => id !== input }],
  },
  postBanner: ({ moduleIds }) => packagesOf(moduleIds).map(notice).join(""),
});
await build.close();

mkdirSync(folder, { recursive: true });
const bundled = packagesOf(output.flatMap(({ moduleIds }) => moduleIds));
writeFileSync(join(folder, "THIRD-PARTY.md"), packageList("command", bundled));
const names = new Set(output.map(({ fileName }) => fileName));
// A command may start meanwhile. Whether it finds the old or the new entry, the chunks that it imports exist.
for (const { fileName, code } of output.toSorted((a, b) => a.isEntry - b.isEntry)) {
  const path = join(folder, fileName);
  if (fileName !== entry && existsSync(path)) continue;
  const draft = `${path}.${process.pid}`;
  writeFileSync(draft, code);
  renameSync(draft, path);
}
for (const name of readdirSync(folder)) {
  // Temporary files have other extensions, and belong to a concurrent build.
  if (name.endsWith(".js") && !names.has(name)) rmSync(join(folder, name), { force: true });
}
