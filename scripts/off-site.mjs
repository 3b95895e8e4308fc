// Installs conda-forge's builds of rclone and SeaweedFS into build/off-site/, for the release test in
// test/backup/off-site.test.ts. Does nothing if they are already there. It needs micromamba, and no root.
import { spawnSync } from "node:child_process";
import { existsSync, rmSync } from "node:fs";
import { join } from "node:path";
import { build } from "./debian-packages.mjs";

const folder = join(build, "off-site");
const available = () => ["rclone", "weed"].every((name) => existsSync(join(folder, "bin", name)));

if (!available()) {
  rmSync(folder, { recursive: true, force: true });
  const channel = ["--override-channels", "--channel=conda-forge"];
  const packages = ["rclone=1.73", "seaweedfs=4.18"];
  spawnSync(
    "micromamba",
    ["create", "--yes", "--quiet", `--prefix=${folder}`, ...channel, ...packages],
    { stdio: ["ignore", "inherit", "inherit"] },
  );
}
if (!available()) {
  console.error("pacioli: rclone and SeaweedFS cannot be installed; this needs micromamba.");
  process.exitCode = 1;
}
