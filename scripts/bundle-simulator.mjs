// Bundles the compiled simulator's job process into one file. Seeds then run about a fifth faster, because V8 folds the
// constants and functions of one module but loads each imported binding from a cell.
import { mkdirSync, renameSync, writeFileSync } from "node:fs";
import { dirname, join } from "node:path";
import { fileURLToPath } from "node:url";
import { rolldown } from "rolldown";

const simulator = join(dirname(fileURLToPath(import.meta.url)), "..", "build", "simulator");

const build = await rolldown({
  input: join(simulator, "test", "simulator", "job.js"),
  platform: "node",
  // Packages: names that start with neither a path nor a drive letter.
  external: /^(?![./]|[a-z]:)/i,
  checks: { pluginTimings: false },
});
// The coverage report and the stacks of failures use the names of classes.
const { output } = await build.generate({ format: "esm", comments: false, keepNames: true });
await build.close();

mkdirSync(simulator, { recursive: true });
const path = join(simulator, "job.mjs");
// A job may start meanwhile, and must not read half a file.
writeFileSync(`${path}.${process.pid}`, output[0].code);
renameSync(`${path}.${process.pid}`, path);
