// Unpacks Debian's builds of nginx and Go into build/, for the tests in test/gateway/ that use other people's software.
// Skips what is already available. Go needs --go, and is for `npm run test:nightly`. With --java it also unpacks
// Jackson, which only `npm run test:release` needs.
import { join } from "node:path";
import { build, unpack, works } from "./debian-packages.mjs";

function provide(name, versionArgument, programs, download) {
  const folder = join(build, name);
  const available = () => works(join(folder, programs), name, versionArgument);
  if (available() || (download(folder) && available())) return;
  console.error(`pacioli: ${name} cannot be downloaded; put it on the PATH.`);
  process.exitCode = 1;
}

/** The names of the compiler and the library have a version. `golang-go` links to them. */
function goPackages(ask) {
  const plan = ask("install", "--simulate", "--no-install-recommends", "golang-go");
  return plan.match(/(?<=^Inst )golang\S*/gm) ?? [];
}

provide("nginx", "-v", ".", (folder) => unpack(folder, ["nginx"], "usr/sbin"));
if (process.argv.includes("--go")) {
  provide("go", "version", "bin", (folder) => unpack(folder, goPackages, "usr"));
}

if (process.argv.includes("--java")) {
  const jackson = () =>
    ["core", "databind", "annotations"].map((part) => `libjackson2-${part}-java`);
  if (!unpack(join(build, "jackson"), jackson, "usr/share/java")) {
    console.error("pacioli: Jackson cannot be downloaded; put its jars into build/jackson/.");
    process.exitCode = 1;
  }
}
