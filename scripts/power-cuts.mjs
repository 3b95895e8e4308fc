// Bundles the programs of test/power/ and runs the main one in this process, so that signals reach it. The project must
// be built.
// Usage, as root: node scripts/power-cuts.mjs [OPTIONS]      --help lists them
import { rmSync } from "node:fs";
import { dirname, join } from "node:path";
import { fileURLToPath, pathToFileURL } from "node:url";
import { build } from "rolldown";

const root = join(dirname(fileURLToPath(import.meta.url)), "..");
// Two folders below the root, from where the bundled code finds the addon.
const folder = join(root, "build", `power-${process.pid}`);
process.on("exit", () => rmSync(folder, { recursive: true, force: true }));
for (const name of ["main", "disk-server", "embedded-program"]) {
  await build({
    input: join(root, "test", "power", `${name}.ts`),
    platform: "node",
    // Packages: names that start with neither a path nor a drive letter.
    external: /^(?![./]|[a-z]:)/i,
    output: { file: join(folder, `${name}.mjs`), format: "esm", codeSplitting: false },
  });
}
await import(pathToFileURL(join(folder, "main.mjs")));
