// Unpacks Debian's build of Prometheus into build/prometheus/, for the alert tests of `npm run test:long`.
// Does nothing if `prometheus` and `promtool` are already available.
import { join } from "node:path";
import { build, unpack, works } from "./debian-packages.mjs";

const folder = join(build, "prometheus");
// From Debian 13 on, promtool has its own package.
const programs = ["prometheus", "promtool"];
const available = () => programs.every((program) => works(folder, program, "--version"));

if (!available() && !(unpack(folder, programs, "usr/bin") && available())) {
  console.error(
    "pacioli: Prometheus cannot be downloaded; put 'prometheus' and 'promtool' on the PATH.",
  );
  process.exitCode = 1;
}
