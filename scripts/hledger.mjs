// Unpacks Debian's build of hledger into build/hledger/, for test/export/hledger.test.ts.
// Does nothing if it is already available.
import { join } from "node:path";
import { build, unpack, works } from "./debian-packages.mjs";

const folder = join(build, "hledger");
const available = () => works(folder, "hledger", "--version");

if (!available() && !(unpack(folder, ["hledger"], "usr/bin") && available())) {
  console.error("pacioli: hledger cannot be downloaded; put it on the PATH.");
  process.exitCode = 1;
}
