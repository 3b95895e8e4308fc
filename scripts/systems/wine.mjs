// Sets up Wine and Node.js for Windows in build/wine/, with the workarounds for the faults of Wine 8.
// Needs Wine, the gcc of MinGW-w64 and, for conda-forge's node.exe, micromamba.
import { copyFileSync, existsSync, mkdirSync } from "node:fs";
import { dirname, join } from "node:path";
import { fromCondaForge, run } from "./programs.mjs";

const root = join(import.meta.dirname, "..", "..");
const folder = join(root, "build", "wine");

/** The name that a program under Wine has for an absolute path. */
function windowsPath(path) {
  return `Z:${path.replaceAll("/", "\\")}`;
}

/**
 * Returns the path of node.exe, and the whole environment for the program `wine`. Only the first call takes time.
 * Give `wine` files as its input and output: Node.js under Wine cannot use a pipe of Linux.
 */
export function prepareWine() {
  mkdirSync(folder, { recursive: true });
  const node = join(folder, "node", "node.exe");
  const env = {
    ...process.env,
    WINEPREFIX: join(folder, "prefix"),
    WINEPATH: windowsPath(dirname(node)),
    WINEDLLOVERRIDES: "mscoree,mshtml=",
    WINEDEBUG: "-all",
    LC_ALL: "C.UTF-8",
    NODE_EXTRA_CA_CERTS: "",
    NODE_OPTIONS: `--require="Z:${join(root, "test", "support", "wine-keepalive.cjs")}"`,
  };
  // Node.js 24 does not start under Wine 8.
  fromCondaForge(dirname(node), "--platform=win-64", "nodejs=22");
  const library = join(env.WINEPREFIX, "drive_c", "windows", "system32", "bcryptprimitives.dll");
  if (!existsSync(library)) {
    run("wine", ["reg", "add", "HKCU\\Software\\Wine", "/v", "Version", "/d", "win10", "/f"], env);
    const source = join(import.meta.dirname, "wine-random.c");
    run("x86_64-w64-mingw32-gcc-posix", ["-shared", "-o", library, source]);
  }
  return { node, env };
}

/** Windows comes with libarchive's tar, and Wine has none. Returns a folder for WINEPATH that has it. */
export function prepareTar() {
  const programs = join(folder, "tar", "Library", "bin");
  if (!existsSync(join(programs, "tar.exe"))) {
    fromCondaForge(join(folder, "tar"), "--platform=win-64", "libarchive");
    copyFileSync(join(programs, "bsdtar.exe"), join(programs, "tar.exe"));
  }
  return windowsPath(programs);
}
