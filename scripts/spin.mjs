// Unpacks Debian's build of the model checker Spin into build/spin/, for scripts/model.mjs.
// Does nothing if it is already available.
import { join } from "node:path";
import { build, unpack, works } from "./debian-packages.mjs";

const folder = join(build, "spin");
const available = () => works(folder, "spin", "-V");

if (!available() && !(unpack(folder, ["spin"], "usr/bin") && available())) {
  console.error("pacioli: Spin cannot be downloaded; put 'spin' on the PATH.");
  process.exitCode = 1;
}
