// Unpacks Debian's build of Prometheus into build/prometheus/, for the alert tests of `npm run test:long`. It installs
// nothing, needs no root and starts no service. Does nothing if `prometheus` and `promtool` are already available.
import { spawnSync } from "node:child_process";
import { mkdirSync, mkdtempSync, readdirSync, renameSync, rmSync } from "node:fs";
import { delimiter, dirname, join } from "node:path";
import { fileURLToPath } from "node:url";

const build = join(dirname(fileURLToPath(import.meta.url)), "..", "build");
const folder = join(build, "prometheus");
const programs = ["prometheus", "promtool"];
const env = { ...process.env, PATH: `${folder}${delimiter}${process.env.PATH}` };

const works = (program) => spawnSync(program, ["--version"], { env }).status === 0;

function unpack(draft) {
  const run = (program, ...args) =>
    spawnSync(program, args, { cwd: draft, stdio: ["ignore", "ignore", "inherit"] }).status === 0;
  // The machine's package lists may be missing or outdated, and only root may update them. So use private ones.
  mkdirSync(join(draft, "lists", "partial"), { recursive: true });
  const apt = [
    "-q",
    "-o",
    `Dir::State::lists=${join(draft, "lists")}`,
    "-o",
    `Dir::Cache=${draft}`,
  ];
  if (!run("apt-get", ...apt, "update") || !run("apt-get", ...apt, "download", "prometheus"))
    return;
  // From Debian 13 on, promtool has its own package.
  spawnSync("apt-get", [...apt, "download", "promtool"], { cwd: draft });
  for (const name of readdirSync(draft).filter((each) => each.endsWith(".deb"))) {
    if (!run("dpkg-deb", "--extract", name, "root")) return;
  }
  rmSync(folder, { recursive: true, force: true });
  renameSync(join(draft, "root", "usr", "bin"), folder);
}

if (!programs.every(works)) {
  mkdirSync(build, { recursive: true });
  const draft = mkdtempSync(`${folder}-`);
  try {
    unpack(draft);
  } finally {
    rmSync(draft, { recursive: true, force: true });
  }
  if (!programs.every(works)) {
    console.error(
      "pacioli: Prometheus cannot be downloaded; put 'prometheus' and 'promtool' on the PATH.",
    );
    process.exitCode = 1;
  }
}
