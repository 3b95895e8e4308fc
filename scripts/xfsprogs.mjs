// Unpacks Debian's build of mkfs.xfs into build/xfsprogs/, for test/file-systems/tight-growth.test.ts.
// Does nothing if it is already available.
import { writeFileSync } from "node:fs";
import { join } from "node:path";
import { build, unpack, works } from "./debian-packages.mjs";

const folder = join(build, "xfsprogs");
const available = () => works(folder, "mkfs.xfs", "-V");

/** Starts the program with the libraries that were unpacked with it. Debian 13 moved both below /usr. */
const launcher = `#!/bin/sh
root=$(dirname "$0")
libraries=lib/$(uname -m)-linux-gnu
export LD_LIBRARY_PATH="$root/usr/$libraries:$root/$libraries" PATH="$root/usr/sbin:$root/sbin"
exec mkfs.xfs "$@"
`;

if (!available() && unpack(folder, ["xfsprogs", "libinih1", "liburcu8", "liburcu8t64"])) {
  writeFileSync(join(folder, "mkfs.xfs"), launcher, { mode: 0o755 });
}
if (!available()) {
  console.error("pacioli: xfsprogs cannot be downloaded; put 'mkfs.xfs' on the PATH.");
  process.exitCode = 1;
}
