// Bundles test/life/ and runs it with the V8 options of the tests, which make it faster. The project must be built.
// Usage: node scripts/life.mjs [OPTIONS]      --help lists them
import { spawnSync } from "node:child_process";
import { rmSync } from "node:fs";
import { dirname, join } from "node:path";
import { fileURLToPath, pathToFileURL } from "node:url";
import { build } from "rolldown";

const root = join(dirname(fileURLToPath(import.meta.url)), "..");

async function bundle(folder, name) {
  // Two folders below the root, from where the bundled code finds the addon.
  const file = join(root, "build", "life", `${name}-${process.pid}.mjs`);
  process.on("exit", () => rmSync(file, { force: true }));
  await build({
    input: join(root, "test", folder, `${name}.ts`),
    platform: "node",
    // Packages: names that start with neither a path nor a drive letter.
    external: /^(?![./]|[a-z]:)/i,
    output: { file, format: "esm", codeSplitting: false },
  });
  return file;
}

const { workerFlags } = await import(pathToFileURL(await bundle("support", "worker-flags")));
const args = [...workerFlags, await bundle("life", "main"), ...process.argv.slice(2)];
process.exitCode = spawnSync(process.execPath, args, { stdio: "inherit" }).status ?? 1;
