/**
 * Where to look for the addon, likeliest place first: built in a clone, in the package for this platform, next to a
 * bundle that includes the package's code, or in the package installed where the bundle runs. If `PACIOLI_ADDON_PATH`
 * names a file, only that file is tried.
 *
 * A bundler may have moved this code and left `import.meta.url` empty, or set to a path on the build machine. A file
 * that Node's permission model hides counts as missing.
 */
import { existsSync, readFileSync } from "node:fs";
import { dirname, join, resolve } from "node:path";
import { fileURLToPath } from "node:url";

const file = "pacioli.node";

/**
 * The folders below prebuilt/ that may suit a process.
 * @param readMaps - Lists the files that it has mapped, of which one is the loader of its C library.
 */
export function prebuiltNames(
  { platform, arch }: { platform: string; arch: string } = process,
  readMaps = (): string => readFileSync("/proc/self/maps", "latin1"),
): string[] {
  const [usual, musl] = [`${platform}-${arch}`, `${platform}-${arch}-musl`];
  if (platform !== "linux") return [usual];
  try {
    return [/\/(ld-musl-\w+\.so\.1|libc\.so)( \(deleted\))?$/m.test(readMaps()) ? musl : usual];
  } catch {
    // glibc refuses an addon for musl, but musl may load one for glibc.
    return [musl, usual];
  }
}

/** A generator, because the later places require a search through folders. */
export function* addonPlaces(): Generator<string> {
  const named = process.env["PACIOLI_ADDON_PATH"];
  if (named !== undefined) {
    yield resolve(named);
    return;
  }
  const own = ownFolder();
  // dist/native/ and dist/package/ are equally deep.
  if (own !== null) yield* inPackage(join(own, "..", ".."));
  for (const folder of [own, folderOfProgram()]) {
    if (folder === null) continue;
    yield join(folder, file);
    const installed = installedFrom(folder);
    if (installed !== null) yield* inPackage(installed);
  }
}

/** What to say if none of the places has a file. */
export function whyNoPlace(): string {
  return process.env["PACIOLI_ADDON_PATH"] === undefined
    ? `not built for ${prebuiltNames().at(-1)}`
    : "PACIOLI_ADDON_PATH names no file";
}

function* inPackage(root: string): Generator<string> {
  yield join(root, "build", file);
  for (const name of prebuiltNames()) yield join(root, "prebuilt", name, file);
}

/** The folder of this file, or of the bundle that contains it. */
function ownFolder(): string | null {
  // Bundlers that produce CommonJS leave this undefined.
  const url: unknown = import.meta.url;
  try {
    return typeof url === "string" ? dirname(fileURLToPath(url)) : null;
  } catch {
    return null;
  }
}

function folderOfProgram(): string | null {
  const program = process.argv[1];
  return program === undefined ? null : dirname(resolve(program));
}

/** The package's folder, as a program in `folder` would resolve it. */
function installedFrom(folder: string): string | null {
  try {
    return dirname(requireFrom(join(folder, file)).resolve("pacioli/package.json"));
  } catch {
    return null;
  }
}

/** Node's own `require` for a file at this absolute path. Bundlers rewrite any call that they recognize. */
export function requireFrom(path: string): NodeJS.Require {
  return process.getBuiltinModule("node:module").createRequire(path);
}

export function isThere(path: string): boolean {
  try {
    return existsSync(path);
  } catch {
    return false;
  }
}
