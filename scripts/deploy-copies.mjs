// Releases up to 0.4.0 have the files of deploy/ in docs/operating/, and users' scripts name them there. So the package
// has both. npm packs no symbolic links, so this copies the files before packing. Git ignores the copies.
// Usage: node scripts/deploy-copies.mjs [--remove]
import { copyFileSync, readdirSync, rmSync } from "node:fs";
import { join } from "node:path";

const root = join(import.meta.dirname, "..");

for (const entry of readdirSync(join(root, "deploy"), { withFileTypes: true })) {
  if (!entry.isFile() || entry.name.endsWith(".md")) continue;
  const copy = join(root, "docs", "operating", entry.name);
  if (process.argv.includes("--remove")) rmSync(copy, { force: true });
  else copyFileSync(join(root, "deploy", entry.name), copy);
}
