// Runs and installs the programs that stand in for other systems.
import { execFileSync, spawn, spawnSync } from "node:child_process";
import { once } from "node:events";
import {
  closeSync,
  existsSync,
  mkdirSync,
  openSync,
  readdirSync,
  readFileSync,
  rmSync,
  symlinkSync,
  writeFileSync,
} from "node:fs";
import { dirname, join } from "node:path";
import { unpack } from "../debian-packages.mjs";

/** Runs a program to its end, and shows only its errors. */
export function run(program, args, env = process.env) {
  const { status, error } = spawnSync(program, args, {
    env,
    stdio: ["ignore", "ignore", "inherit"],
  });
  if (error !== undefined) {
    throw new Error(`'${program}' does not run; install it, as CONTRIBUTING.md says.`);
  }
  if (status !== 0) throw new Error(`'${program} ${args.join(" ")}' failed; see above.`);
}

/** Lets `fill` make the folder anew, unless it has these packages already. */
function install(folder, packages, fill) {
  const done = join(folder, "installed");
  if (existsSync(done) && readFileSync(done, "utf8") === packages.join(" ")) return;
  rmSync(folder, { recursive: true, force: true });
  mkdirSync(dirname(folder), { recursive: true });
  fill();
  writeFileSync(done, packages.join(" "));
}

export function fromCondaForge(folder, ...words) {
  const from = ["--override-channels", "--channel=conda-forge"];
  install(folder, words, () =>
    run("micromamba", ["create", "--yes", "--quiet", `--prefix=${folder}`, ...from, ...words]),
  );
}

/** Unpacks one package of npm, for whichever system it is. None of its scripts run. */
export function fromNpm(folder, name) {
  install(folder, [name], () => {
    mkdirSync(folder);
    run("npm", ["pack", "--loglevel=error", `--pack-destination=${folder}`, name]);
    const tarball = join(folder, readdirSync(folder)[0]);
    run("tar", ["-xzf", tarball, "-C", folder, "--strip-components=1", "--no-same-owner"]);
    rmSync(tarball);
  });
}

/** The one that $PACIOLI_DEBIAN_MIRROR names, or else this machine's own. */
function mirror() {
  const args = ["indextargets", "--no-release-info", "--format", "$(REPO_URI)"];
  const found =
    process.env["PACIOLI_DEBIAN_MIRROR"] ||
    /^\S+\/debian\/$/m.exec(execFileSync("apt-get", args, { encoding: "utf8" }))?.[0];
  if (!found) throw new Error("apt knows no mirror of Debian; set PACIOLI_DEBIAN_MIRROR to one.");
  return found;
}

/** Unpacks packages of Debian 13 with all that they depend on, even the C library. Needs Debian's archive keyring. */
export function fromDebian13(folder, architecture, ...packages) {
  install(folder, packages, () => {
    const sources = `${folder}.list`;
    const keys = "/usr/share/keyrings/debian-archive-keyring.gpg";
    writeFileSync(
      sources,
      `deb [arch=${architecture} signed-by=${keys}] ${mirror()} trixie main\n`,
    );
    const options = [
      `APT::Architecture=${architecture}`,
      `Dir::Etc::sourcelist=${sources}`,
      "Dir::Etc::sourceparts=/dev/null",
      // With nothing installed, apt lists every dependency.
      "Dir::State::status=/dev/null",
    ].flatMap((setting) => ["-o", setting]);
    const plan = ["install", "--simulate", "--no-install-recommends", ...packages];
    if (!unpack(folder, (ask) => ask(...plan).match(/(?<=^Inst )\S+/gm) ?? [], ".", options))
      throw new Error(`${packages.join(", ")} of Debian 13 could not be downloaded; see above.`);
    symlinkSync("usr/lib", join(folder, "lib"));
  });
}

const running = new Set();
process.on("exit", () => {
  for (const child of running) child.kill("SIGKILL");
});
for (const signal of ["SIGINT", "SIGTERM"]) process.on(signal, () => process.exit(130));

/**
 * Starts a system's Node.js in the folder of `log`. Relative paths mean the same on every system. The output goes to a
 * file, because Node.js under Wine cannot use a pipe of Linux.
 */
export function startOn({ command: [program, ...first], env }, args, log) {
  const fd = openSync(log, "w");
  const child = spawn(program, [...first, ...args], {
    cwd: dirname(log),
    // Parsing extra certificates would be most of a start.
    env: { ...env, NODE_EXTRA_CA_CERTS: "" },
    stdio: ["ignore", fd, fd],
  });
  closeSync(fd);
  running.add(child);
  const ended = once(child, "exit").then(([code]) => {
    running.delete(child);
    return code;
  });
  return {
    child,
    ended,
    isRunning: () => running.has(child),
    output: () => readFileSync(log, "utf8"),
  };
}
