/**
 * What tests may need that Windows or macOS lacks. These are the only reasons to leave a test out there. None of them
 * holds on Linux, where a missing addon fails its tests.
 *
 *     test("the addon refuses shared memory", needs("addon"), () => …);
 */
import { existsSync } from "node:fs";
import { join } from "node:path";
import { projectRoot } from "../../src/service/project-root.ts";

const windows = process.platform === "win32";
const linux = process.platform === "linux";

export const has = {
  /** Few developers on Windows have the compiler. An addon that was built must load. */
  addon: !windows || existsSync(join(projectRoot, "build", "pacioli.node")),
  /** io_uring, and the error numbers of Linux that it reports. */
  ring: linux,
  /** O_DIRECT, and calls that show what the page cache holds. */
  directIo: linux,
  /** /proc, which describes boots, containers, processes and their open files. */
  proc: linux,
  /** Devices in /dev. */
  devices: !windows,
  /** A way to tell a local disk from a shared volume. */
  diskKinds: linux,
  /** On Windows, creating one takes a privilege. */
  symbolicLinks: !windows,
  /** An open file can be replaced, and loses its name at once when removed. On Windows, it may keep the name. */
  removalOfOpenFiles: !windows,
  /** `ulimit`, and an error code for a file that is too large. */
  limits: !windows,
  /** Signals from one process to another. */
  signals: !windows,
};

/** Options for a test, or a group of tests, that is skipped without one of these. */
export function needs(...features: (keyof typeof has)[]): { readonly skip?: true } {
  return features.every((feature) => has[feature]) ? {} : { skip: true };
}

/** The cases of a table that need a feature, or none without it. */
export function casesWith<const Case>(feature: keyof typeof has, ...cases: Case[]): Case[] {
  return has[feature] ? cases : [];
}
