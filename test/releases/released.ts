/**
 * Unpacks the last release's package, and the data files of every release. A package goes where its dependencies are
 * found: within the project. Each process unpacks its own copy, so that tests that run at the same time do not meet.
 */
import { execFileSync } from "node:child_process";
import { closeSync, mkdirSync, openSync, readFileSync } from "node:fs";
import { join } from "node:path";
import { gunzipSync } from "node:zlib";
import { projectRoot } from "../../src/service/project-root.ts";
import { temporaryFolder } from "../support/processes/server.ts";
import { type Release, type ReleaseName, unpackInto } from "./modules.ts";

export { lastRelease, type Release, releasedLevel } from "./modules.ts";

const releases = join(projectRoot, "test", "releases");

/** The command of a released package, for `StartOptions.main`; it is gone after `cleanUp`. */
export function releasedMain(release: ReleaseName): string {
  const parent = join(projectRoot, "build");
  mkdirSync(parent, { recursive: true });
  const folder = unpackInto(temporaryFolder(parent), join(releases, `${release}.tgz`));
  return join(folder, "scripts", "pacioli.mjs");
}

/** Unpacks these members of an archive in this folder, or all of them. @returns The new temporary folder. */
export function unpacked(archive: string, ...members: string[]): string {
  const folder = temporaryFolder();
  execFileSync("tar", ["-xJf", join(releases, archive), ...members], { cwd: folder });
  return folder;
}

export interface DataSet {
  /** Paths, by replica. */
  readonly files: readonly string[];
  /** The path of a backup folder. If there is one, `files` are still to be restored from it. */
  readonly backup?: string;
  /** Ids of the accounts whose holds expire after the files were closed. */
  readonly late: readonly string[];
  /** Ids of the transfers to look up. */
  readonly lookup: readonly string[];
  /** What the release answered after those holds had expired, by question. */
  readonly answers: Readonly<Record<string, unknown>>;
}

/** A copy of released data files in a temporary folder. */
export function releasedData(release: Release, name: string): DataSet {
  const text = gunzipSync(readFileSync(join(releases, release, `${name}.json.gz`))).toString();
  const set = JSON.parse(text) as DataSet;
  if (set.backup !== undefined) {
    const folder = unpacked(join(release, `${set.backup}.tar.xz`));
    return {
      ...set,
      backup: join(folder, set.backup),
      files: set.files.map((file) => join(folder, file)),
    };
  }
  const folder = temporaryFolder();
  const files = set.files.map((file) => {
    const path = join(folder, file);
    const fd = openSync(path, "wx", 0o600);
    try {
      // With a file as its output, xz leaves holes in place of zeros.
      execFileSync("xz", ["-dc", join(releases, release, `${file}.xz`)], {
        stdio: ["ignore", fd, "pipe"],
      });
    } finally {
      closeSync(fd);
    }
    return path;
  });
  return { ...set, files };
}
