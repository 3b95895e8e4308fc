// Puts conda-forge's psql into build/psql/, for test/feeds/postgres-urls.test.ts. Debian 12's lacks `sslrootcert=system`
// and `require_auth`. Does nothing if it is already there. It needs micromamba, and no root.
import { spawnSync } from "node:child_process";
import { existsSync, rmSync } from "node:fs";
import { join } from "node:path";
import { build } from "./debian-packages.mjs";

const psql = join(build, "psql");
if (!existsSync(join(psql, "bin", "psql"))) {
  rmSync(psql, { recursive: true, force: true });
  const channel = ["--override-channels", "--channel=conda-forge"];
  const args = ["create", "--yes", "--quiet", `--prefix=${psql}`, ...channel, "postgresql=17"];
  if (spawnSync("micromamba", args, { stdio: ["ignore", "inherit", "inherit"] }).status !== 0) {
    console.error("pacioli: psql cannot be downloaded; this needs micromamba.");
    process.exit(1);
  }
}
