// Cross-compiles the addon for Windows, and runs smoke.mjs under Wine with and without it. The project must be built.
// Needs Wine, the g++ of MinGW-w64 and, for conda-forge's node.exe, micromamba. Its files stay in build/wine/.
// Usage: node scripts/wine.mjs
import { spawnSync } from "node:child_process";
import { closeSync, existsSync, mkdirSync, openSync, readFileSync } from "node:fs";
import { join } from "node:path";

process.chdir(join(import.meta.dirname, ".."));
const folder = join(process.cwd(), "build", "wine");
const node = join(folder, "node", "node.exe");
const addon = join(folder, "pacioli.node");
mkdirSync(folder, { recursive: true });

function fail(sentence) {
  console.error(`pacioli: ${sentence}`);
  process.exit(1);
}

/** Prints and returns the output. It goes through a file, because Node.js under Wine cannot use a pipe of Linux. */
function run(program, args, env = {}) {
  const log = join(folder, "output.txt");
  const fd = openSync(log, "w");
  const { status, error } = spawnSync(program, args, {
    env: { ...process.env, ...env },
    stdio: ["ignore", fd, fd],
  });
  closeSync(fd);
  const output = readFileSync(log, "utf8");
  process.stdout.write(output);
  if (error !== undefined) fail(`'${program}' does not run; install it, as CONTRIBUTING.md says.`);
  if (status !== 0) fail(`'${program} ${args.join(" ")}' failed; see above.`);
  return output;
}

function wine(args, env = {}) {
  return run("wine", args, {
    WINEPREFIX: join(folder, "prefix"),
    WINEDLLOVERRIDES: "mscoree,mshtml=",
    WINEDEBUG: "-all",
    LC_ALL: "C.UTF-8",
    NODE_EXTRA_CA_CERTS: "",
    NODE_OPTIONS: `--require="Z:${process.cwd()}/test/support/wine-keepalive.cjs"`,
    PACIOLI_ADDON_PATH: `Z:${addon}`,
    ...env,
  });
}

if (!existsSync(node)) {
  const from = ["--override-channels", "--channel=conda-forge", "--platform=win-64"];
  // Node.js 24 does not start under Wine 8.
  run("micromamba", [
    "create",
    "--yes",
    "--quiet",
    `--prefix=${folder}/node`,
    ...from,
    "nodejs=22",
  ]);
}
run(process.execPath, ["scripts/build-addon.mjs", "--out", addon], {
  CXX: "x86_64-w64-mingw32-g++-posix",
});
wine(["reg", "add", "HKCU\\Software\\Wine", "/v", "Version", "/d", "win10", "/f"]);
if (!/^addon +loaded/m.test(wine([node, "scripts/pacioli.mjs", "version"]))) {
  fail("the addon for Windows does not load; see above.");
}
wine([node, "scripts/smoke.mjs"]);
console.log("without the addon:");
wine([node, "scripts/smoke.mjs"], { PACIOLI_NO_ADDON: "1" });
