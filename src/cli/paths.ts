/** Where files that the user names, and the project's own files, are. */
import { existsSync } from "node:fs";
import { join, resolve } from "node:path";
import { platform } from "../native/system/platform.ts";
import { projectRoot } from "../service/project-root.ts";
import { CommandError } from "./command-error.ts";

/** Whether the sources are present. An installed package has neither them nor the official client. */
export const isClone: boolean = existsSync(join(projectRoot, "src"));

/** The built command, for starting another process of it. */
export const mainScript = join(projectRoot, "dist", "command", "main.js");

/**
 * Resolves a path from the command line. `npm run` changes to the project's folder and keeps the user's working
 * directory in INIT_CWD. A relative path refers to the latter.
 */
export function userPath(path: string): string {
  const fromNpmRun = process.env["npm_lifecycle_event"] === "pacioli";
  try {
    return resolve(fromNpmRun ? (process.env["INIT_CWD"] ?? ".") : ".", path);
  } catch {
    // Node asks for the working directory only to resolve a relative path.
    throw new CommandError("the working directory no longer exists; change to another.");
  }
}

/** npm, for a command that a message suggests. PowerShell would choose npm.ps1, and take `--` and commas for itself. */
export const npm = platform.posixShell ? "npm" : "npm.cmd";

/** A path as one word of a shell, for a command that a message suggests. */
export function quoted(path: string): string {
  if (!platform.posixShell) return /^[\w\\.:-]+$/.test(path) ? path : `"${path}"`;
  return /^[\w/.@-]+$/.test(path) ? path : `'${path.replaceAll("'", "'\\''")}'`;
}
