/**
 * Loads modules of the last release into this process, so that tests can run its real code beside today's.
 *
 * The package is unpacked once into build/, where its dependencies are found. The folder's name holds the digest of the
 * archive, and it appears by a rename, so processes that run at the same time never see half of it.
 */
import { execFileSync } from "node:child_process";
import { createHash } from "node:crypto";
import {
  cpSync,
  existsSync,
  mkdirSync,
  mkdtempSync,
  readFileSync,
  renameSync,
  rmSync,
} from "node:fs";
import { createRequire } from "node:module";
import { dirname, join, relative } from "node:path";
import { fileURLToPath } from "node:url";

/** The highest format level of each release whose data files are frozen here. */
export const releasedLevel = {
  feb387d: 1,
  c05a9a5: 3,
  "29dae8f3": 4,
  "0514db22": 5,
  "6217dd75": 6,
  "9fd79128": 7,
  "965224d0": 8,
} as const;

export type Release = keyof typeof releasedLevel;

/**
 * The only release whose package is kept. Upgrade tests, mixed seeds and the soaks start from it. Its level may be
 * today's or a lower one.
 */
export const lastRelease = "965224d0" satisfies Release;

/** A release whose programs tests may run. */
export type ReleaseName = typeof lastRelease;

const folders = new Map<ReleaseName, string>();

/**
 * A module by its path below `dist/`. `T` is the caller's claim: the package has no types.
 * The load is synchronous, because a simulated replica starts inside an event.
 */
export function releasedModule<T>(release: ReleaseName, path: string): T {
  return load(releasedFolder(release), path) as T;
}

/** The parts of `pacioli/books` and `pacioli/client` that tests use. */
export interface Library {
  readonly openBooks: typeof import("../../src/books/index.ts").openBooks;
  readonly createClient: typeof import("../../src/client/index.ts").createClient;
}

/** Loaded through the package's exports, as an application does. */
export function releasedLibrary(release: ReleaseName): Library {
  const require = createRequire(join(releasedFolder(release), "package.json"));
  const [{ openBooks }, { createClient }] = [require("pacioli/books"), require("pacioli/client")];
  return { openBooks, createClient };
}

export function releasedFolder(release: ReleaseName): string {
  let folder = folders.get(release);
  if (folder === undefined) {
    folder = unpack(release);
    loadOwnAddon(folder);
    folders.set(release, folder);
  }
  return folder;
}

function load(folder: string, path: string): unknown {
  const file = join(folder, "dist", path);
  return createRequire(file)(file);
}

/** `PACIOLI_ADDON_PATH` may name today's addon. The release looks for its addon once, and must find its own. */
function loadOwnAddon(folder: string): void {
  const { env } = process;
  const named = env["PACIOLI_ADDON_PATH"];
  delete env["PACIOLI_ADDON_PATH"];
  try {
    (load(folder, "native/addon.js") as { loadAddon(): unknown }).loadAddon();
  } finally {
    if (named !== undefined) env["PACIOLI_ADDON_PATH"] = named;
  }
}

function unpack(release: ReleaseName): string {
  const name = join("test", "releases", `${release}.tgz`);
  const root = folderWith(name);
  const archive = join(root, name);
  const digest = createHash("sha256").update(readFileSync(archive)).digest("hex");
  const parent = join(root, "build", "releases");
  const folder = join(parent, `${release}-${digest.slice(0, 12)}`);
  if (existsSync(folder)) return folder;
  mkdirSync(parent, { recursive: true });
  const draft = mkdtempSync(join(parent, "draft-"));
  try {
    renameSync(unpackInto(draft, archive), folder);
  } catch (error) {
    // Another process may have been faster.
    if (!existsSync(folder)) throw error;
  } finally {
    rmSync(draft, { recursive: true, force: true });
  }
  return folder;
}

/** Unpacks a released package into a folder within the project, and returns the package's folder. */
export function unpackInto(parent: string, archive: string): string {
  // The tar of Git for Windows would take a drive letter for the name of a host.
  execFileSync("tar", ["-xzf", relative(parent, archive)], { cwd: parent });
  const folder = join(parent, "package");
  // The release pins this library, because it uses its inner parts.
  const hashes = join("node_modules", "released-hashes");
  cpSync(join(folderWith(hashes), hashes), join(folder, "node_modules", "@noble", "hashes"), {
    recursive: true,
  });
  return folder;
}

/** This file also runs compiled and bundled, at other depths below the project's folder. */
function folderWith(name: string): string {
  let folder = dirname(fileURLToPath(import.meta.url));
  while (!existsSync(join(folder, name))) {
    if (dirname(folder) === folder) throw new Error(`the project has no ${name}`);
    folder = dirname(folder);
  }
  return folder;
}
