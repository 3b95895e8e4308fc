// Bundles console/ into dist/console/, which the gateway serves. `tsc -p console` checks its types.
import { mkdirSync, readFileSync, renameSync, writeFileSync } from "node:fs";
import { dirname, join } from "node:path";
import { fileURLToPath } from "node:url";
import { build } from "rolldown";
import { notice, packageList, packagesOf } from "./licences.mjs";

const root = join(dirname(fileURLToPath(import.meta.url)), "..");
const source = (name) => join(root, "console", name);
const read = (path) => readFileSync(path, "utf8");
const notices = (moduleIds) => packagesOf(moduleIds).map(notice).join("");

const {
  output: [{ code, moduleIds }],
} = await build({
  input: source("main.tsx"),
  tsconfig: source("tsconfig.json"),
  platform: "browser",
  write: false,
  output: { format: "esm", minify: true, comments: false },
});
const plotStyles = fileURLToPath(import.meta.resolve("uplot/dist/uPlot.min.css"));
const files = {
  "console.js": notices(moduleIds) + code,
  "console.css": notices([plotStyles]) + read(plotStyles) + read(source("console.css")),
  "icon.svg": read(source("icon.svg")),
  "index.html": read(source("index.html")),
  "THIRD-PARTY.md": packageList("console", packagesOf(moduleIds)),
};

const folder = join(root, "dist", "console");
mkdirSync(folder, { recursive: true });
for (const [name, text] of Object.entries(files)) {
  // A gateway may read it meanwhile.
  const draft = join(folder, `${name}.${process.pid}`);
  writeFileSync(draft, text);
  renameSync(draft, join(folder, name));
}
