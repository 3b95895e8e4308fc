// Copies the locally built addon into the package's folder for this platform. npm runs this before packing. To pack for
// several platforms, first collect all their addons in one working copy.
import { copyFileSync, existsSync, mkdirSync } from "node:fs";
import { join } from "node:path";

const built = join("build", "pacioli.node");
if (existsSync(built)) {
  const folder = join("prebuilt", `${process.platform}-${process.arch}`);
  mkdirSync(folder, { recursive: true });
  copyFileSync(built, join(folder, "pacioli.node"));
}
