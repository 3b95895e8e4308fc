// Provides a Node.js for arm64 that runs under qemu, in build/arm64/. Needs Debian's qemu-user and its archive keyring.
// The program is that of Debian 13, the first release whose Node.js is new enough.
import { execFileSync } from "node:child_process";
import { existsSync, mkdirSync, symlinkSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { build, unpack } from "../debian-packages.mjs";

const folder = join(build, "arm64");
const root = join(folder, "root");

/** The one that $PACIOLI_DEBIAN_MIRROR names, or else this machine's own. */
function mirror() {
  const args = ["indextargets", "--no-release-info", "--format", "$(REPO_URI)"];
  const found =
    process.env["PACIOLI_DEBIAN_MIRROR"] ||
    /^\S+\/debian\/$/m.exec(execFileSync("apt-get", args, { encoding: "utf8" }))?.[0];
  if (!found) throw new Error("apt knows no mirror of Debian; set PACIOLI_DEBIAN_MIRROR to one.");
  return found;
}

function download() {
  const sources = join(folder, "sources.list");
  const keys = "/usr/share/keyrings/debian-archive-keyring.gpg";
  writeFileSync(sources, `deb [arch=arm64 signed-by=${keys}] ${mirror()} trixie main\n`);
  const settings = [
    "APT::Architecture=arm64",
    `Dir::Etc::sourcelist=${sources}`,
    "Dir::Etc::sourceparts=/dev/null",
    // With nothing installed, apt lists every dependency.
    "Dir::State::status=/dev/null",
  ];
  const withDependencies = (ask) =>
    ask("install", "--simulate", "--no-install-recommends", "nodejs").match(/(?<=^Inst )\S+/gm) ??
    [];
  if (
    !unpack(
      root,
      withDependencies,
      ".",
      settings.flatMap((setting) => ["-o", setting]),
    )
  )
    throw new Error("Debian's Node.js for arm64 could not be downloaded; see above.");
  symlinkSync("usr/lib", join(root, "lib"));
}

export function prepareArm64() {
  mkdirSync(folder, { recursive: true });
  if (!existsSync(join(root, "lib"))) download();
  // Linux cannot start a program for arm64 by itself, so child processes need this script too. The processor has AES
  // and SHA-2, but no pointer authentication, which is very slow to emulate.
  const node = join(folder, "node");
  const qemu = 'qemu-aarch64 -cpu cortex-a72 -L "$root" "$root/usr/bin/node"';
  writeFileSync(node, `#!/bin/sh\nroot=$(dirname "$0")/root\nexec ${qemu} "$@"\n`, { mode: 0o755 });
  const preload = join(folder, "exec-path.cjs");
  writeFileSync(preload, `process.execPath = ${JSON.stringify(node)};\n`);
  return {
    command: [node],
    backend: "portable",
    env: { ...process.env, NODE_OPTIONS: `--require="${preload}"` },
  };
}
