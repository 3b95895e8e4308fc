// Unpacks Debian's builds of programs that tests need. It installs nothing, needs no root and starts no service.
import { spawnSync } from "node:child_process";
import { mkdirSync, mkdtempSync, readdirSync, renameSync, rmSync } from "node:fs";
import { delimiter, dirname, join } from "node:path";
import { fileURLToPath } from "node:url";

export const build = join(dirname(fileURLToPath(import.meta.url)), "..", "build");

/** Whether the program runs, from `folder` or from the PATH. */
export function works(folder, program, ...args) {
  const env = { ...process.env, PATH: `${folder}${delimiter}${process.env.PATH}` };
  return spawnSync(program, args, { env }).status === 0;
}

/**
 * Replaces `folder` by the packages' files below `part`. Returns whether it did. Only the first package must exist,
 * because the others differ between releases of Debian. `packages` may be a function that asks `apt-get` for the names;
 * then all must exist. `options` are for `apt-get`.
 */
export function unpack(folder, packages, part = ".", options = []) {
  mkdirSync(build, { recursive: true });
  const draft = mkdtempSync(`${folder}-`);
  const run = (program, ...args) =>
    spawnSync(program, args, { cwd: draft, stdio: ["ignore", "ignore", "inherit"] }).status === 0;
  try {
    // The machine's package lists may be missing or outdated, and only root may update them. So use private ones.
    const lists = join(draft, "lists");
    mkdirSync(join(lists, "partial"), { recursive: true });
    const apt = ["-q", "-o", `Dir::State::lists=${lists}`, "-o", `Dir::Cache=${draft}`, ...options];
    if (!run("apt-get", ...apt, "update")) return false;
    const ask = (...args) => spawnSync("apt-get", [...apt, ...args], { encoding: "utf8" }).stdout;
    const [needed, ...others] = Array.isArray(packages) ? packages : [packages(ask)];
    if (!run("apt-get", ...apt, "download", ...[needed].flat())) return false;
    for (const name of others) spawnSync("apt-get", [...apt, "download", name], { cwd: draft });
    for (const name of readdirSync(draft).filter((each) => each.endsWith(".deb"))) {
      if (!run("dpkg-deb", "--extract", name, "root")) return false;
    }
    rmSync(folder, { recursive: true, force: true });
    renameSync(join(draft, "root", part), folder);
    return true;
  } finally {
    rmSync(draft, { recursive: true, force: true });
  }
}
