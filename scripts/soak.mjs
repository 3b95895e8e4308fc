// Bundles test/soak/ and runs it in this process, so that signals reach it. The project must be built.
// Usage: node scripts/soak.mjs [OPTIONS]      --help lists them
import { rmSync } from "node:fs";
import { dirname, join } from "node:path";
import { fileURLToPath, pathToFileURL } from "node:url";
import { build } from "rolldown";

const root = join(dirname(fileURLToPath(import.meta.url)), "..");
// Two folders below the root, from where the bundled code finds the addon.
const file = join(root, "build", "soak", `${process.pid}.mjs`);
process.on("exit", () => rmSync(file, { force: true }));
await build({
  input: join(root, "test", "soak", "main.ts"),
  platform: "node",
  // Packages: names that start with neither a path nor a drive letter.
  external: /^(?![./]|[a-z]:)/i,
  output: { file, format: "esm", codeSplitting: false },
});
await import(pathToFileURL(file));
