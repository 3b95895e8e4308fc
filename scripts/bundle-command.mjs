// Bundles the compiled `pacioli` command, more than 200 modules, into a few files in dist/command/, which halves its
// start time. dist/cli/main.js runs the same command unbundled, with module names in profiles and traces.
import { existsSync, mkdirSync, readdirSync, renameSync, rmSync, writeFileSync } from "node:fs";
import { dirname, join } from "node:path";
import { fileURLToPath } from "node:url";
import { rolldown } from "rolldown";

const dist = join(dirname(fileURLToPath(import.meta.url)), "..", "dist");
// The same depth in dist/ as the modules, because the addon's path is relative to it.
const folder = join(dist, "command");
const entry = "main.js";

const build = await rolldown({
  input: join(dist, "cli", entry),
  platform: "node",
  // Packages: names that start with neither a path nor a drive letter.
  external: /^(?![./]|[a-z]:)/i,
  plugins: [
    {
      name: "parent-outside",
      // This module records the parent process before the rest loads, and must exist only once.
      resolveId: {
        filter: { id: /^\.\/parent\.js$/ },
        handler: () => ({ id: "../cli/parent.js", external: "relative" }),
      },
    },
  ],
  checks: { pluginTimings: false },
});
const { output } = await build.generate({
  format: "esm",
  entryFileNames: entry,
  chunkFileNames: "[name]-[hash].js",
  comments: false,
});
await build.close();

mkdirSync(folder, { recursive: true });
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
