/**
 * Finds a server of an earlier version that has the data file open through another symbolic or hard link. That server
 * put its lock file next to the link, and only its command line reveals where the link is. Without the addon it holds
 * no other lock. Ledgers embedded in other programs are not found.
 */
import { fstatSync, readdirSync, readFileSync, readlinkSync, statSync } from "node:fs";
import { resolve } from "node:path";
import { readLockFile } from "./lock-file.ts";
import { holdsHere, isSameFile, type LockHolder, type OwnHolder } from "./lock-holder.ts";

export function findEarlierHolder(own: OwnHolder): LockHolder | null {
  if (process.platform !== "linux") return null;
  for (const entry of entriesOf("/proc")) {
    const pid = Number(entry);
    if (!Number.isSafeInteger(pid) || pid === process.pid) continue;
    for (const path of argumentsOf(pid)) {
      if (!leadsTo(path, own.details.descriptor)) continue;
      const holder = readLockFile(`${path}.lock`);
      if (holder?.details === null && holder.pid === pid && holdsHere(holder, own)) return holder;
    }
  }
  return null;
}

function entriesOf(folder: string): string[] {
  try {
    return readdirSync(folder);
  } catch {
    return [];
  }
}

/**
 * The program, and its commands that keep a data file open. Other programs' arguments are not examined, because they
 * may lead to unresponsive network shares.
 */
const program = /(^|\/)(pacioli|pacioli\.mjs|dist\/cli\/main\.js)$/;
const commands = ["start", "development"];

/** The arguments of a server that may be paths. Empty for a process that this user may not inspect. */
function argumentsOf(pid: number): string[] {
  try {
    const words = readFileSync(`/proc/${pid}/cmdline`, "utf8").split("\0").slice(1);
    const isServer = commands.some((command) => words.includes(command));
    if (!isServer || !words.some((word) => program.test(word))) return [];
    const folder = readlinkSync(`/proc/${pid}/cwd`);
    return words
      .filter((word) => word !== "" && !word.startsWith("-"))
      .map((word) => resolve(folder, word));
  } catch {
    return [];
  }
}

export function leadsTo(path: string, fd: number): boolean {
  try {
    return isSameFile(statSync(path), fstatSync(fd));
  } catch {
    return false;
  }
}
