// Provides Node.js 24 as build/node-24/bin/node, for .ci/run: the running Node.js if it is that version, or the one that
// $PACIOLI_NODE_24 names, or else conda-forge's build, which needs micromamba. It installs nothing outside of build/ and
// micromamba's cache, and needs no root. The folder holds only `node`, so on the PATH it hides no other program.
import { spawnSync } from "node:child_process";
import { mkdirSync, rmSync, symlinkSync } from "node:fs";
import { dirname, join, resolve } from "node:path";
import { fileURLToPath } from "node:url";

const folder = join(dirname(fileURLToPath(import.meta.url)), "..", "build", "node-24");
const environment = join(folder, "conda-forge");
const link = join(folder, "bin", "node");

const isNode24 = (program) =>
  spawnSync(program, ["--version"], { encoding: "utf8" }).stdout?.startsWith("v24.") === true;

function fail(reason) {
  console.error(
    `pacioli: Node.js 24 is not available: ${reason}. Set PACIOLI_NODE_24 to the 'node' of an official build.`,
  );
  process.exit(1);
}

function find() {
  const given = process.env["PACIOLI_NODE_24"];
  if (given)
    return isNode24(resolve(given)) ? resolve(given) : fail(`'${given}' is not Node.js 24`);
  const installed = join(environment, "bin", "node");
  const present = [process.execPath, installed].find(isNode24);
  if (present !== undefined) return present;

  rmSync(environment, { recursive: true, force: true });
  const channel = ["--override-channels", "--channel=conda-forge"];
  const { error } = spawnSync(
    "micromamba",
    ["create", "--yes", "--quiet", `--prefix=${environment}`, ...channel, "nodejs=24"],
    { stdio: ["ignore", "inherit", "inherit"] },
  );
  if (error !== undefined) fail("'micromamba' is not installed");
  return isNode24(installed) ? installed : fail("micromamba could not install it, see above");
}

rmSync(dirname(link), { recursive: true, force: true });
mkdirSync(dirname(link), { recursive: true });
symlinkSync(find(), link);
