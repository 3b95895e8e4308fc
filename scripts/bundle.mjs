// Bundles a TypeScript program of test/ into a file that lasts as long as this process. The project must be built.
import { spawnSync } from "node:child_process";
import { rmSync } from "node:fs";
import { basename, dirname, join } from "node:path";
import { fileURLToPath, pathToFileURL } from "node:url";
import { build } from "rolldown";

const root = join(dirname(fileURLToPath(import.meta.url)), "..");
// Two folders below the root, from where the bundled code finds the addon.
const folder = join(root, "build", `bundles-${process.pid}`);
process.on("exit", () => rmSync(folder, { recursive: true, force: true }));

/** Returns the path of the bundle. All bundles are in one folder. @param program - `soak/main`. */
export async function bundle(program) {
  const file = join(folder, `${basename(program)}.mjs`);
  await build({
    input: join(root, "test", `${program}.ts`),
    platform: "node",
    // Packages: names that start with neither a path nor a drive letter.
    external: /^(?![./]|[a-z]:)/i,
    output: { file, format: "esm", codeSplitting: false },
  });
  return file;
}

/** Runs a program in this process, so that signals reach it. */
export async function runHere(program) {
  await import(pathToFileURL(await bundle(program)));
}

/** Runs a program with this script's arguments and the V8 options of the tests, which make it faster. */
export async function runLikeTests(program) {
  const { workerFlags } = await import(pathToFileURL(await bundle("support/worker-flags")));
  const args = [...workerFlags, await bundle(program), ...process.argv.slice(2)];
  process.exitCode = spawnSync(process.execPath, args, { stdio: "inherit" }).status ?? 1;
}
