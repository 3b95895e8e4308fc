/**
 * `FILE.lock` names the process that has the data file open. It excludes processes that the kernel's lock does not
 * reach, and lets an error name the holder. The file exists exactly while a process holds the lock, or after a crash.
 *
 *   absent ──link(2) of a whole draft──▶ held ──the holder removes it──▶ absent
 *                                         │  ▲
 *                                 renewed └──┘ every 2.5 s; the holder stops when four renewals in a row are missing
 *
 * A lock file left by a crash is removed when its process has certainly ended (lock-holder.ts), or when it has not been
 * renewed for twice the time after which its holder stops. The waiting process measures that time by counting its
 * checks of the file. So no two clocks are compared, and time during which a virtual machine is paused does not count.
 *
 * Two processes that find the same stale file are serialized by another lock, `FILE.lock.takeover`. Otherwise the
 * slower one could remove the file that the faster one has just created.
 *
 * On a full disk the lock is a symbolic link whose target is the text, which needs no block.
 */

import { randomBytes } from "node:crypto";
import {
  closeSync,
  fsyncSync,
  linkSync,
  lstatSync,
  openSync,
  readFileSync,
  readlinkSync,
  symlinkSync,
  writeFileSync,
} from "node:fs";
import { closeQuietly } from "../../native/system/clean-up.ts";
import { discard, isLinkRefused, removeFile } from "../give-name.ts";
import { judge, type LockHolder, reliesOnKernel, unknownHolder } from "./lock-holder.ts";
import { formatHolder, formatLink, isSameLock, parseHolder, parseLink } from "./lock-text.ts";
import { sleep } from "./sleep.ts";

/** Time between two renewals. */
export const renewMs = 2500;
/** A holder that misses this many renewals in a row stops. */
export const renewalsMissedMax = 4;
/** The time after which a holder without renewals stops. */
export const leaseMs = renewalsMissedMax * renewMs;

/** Interval between checks by a process that waits for the lock. */
export const lookMs = 250;
/** Another process takes over after twice the time after which the holder stops. */
const looksMax = (2 * leaseMs) / lookMs;
/** Long enough for a holder that missed its renewals to stop, and for a late renewal to arrive. */
const looksBrief = (leaseMs + renewMs) / lookMs;
/** A running holder has renewed its lock by then, so a longer wait is worth a message. */
const looksSilent = (2 * renewMs) / lookMs;

/** More failures in a row than races can explain. */
const attemptsMax = 8;

/** The lock belongs to another process, or to another open of the file. */
export interface Refusal {
  readonly holder: LockHolder;
  /** The holder is running. If false, only the operator can tell. */
  readonly certain: boolean;
}

const unknownRefusal: Refusal = { holder: unknownHolder, certain: false };

/** Watches a lock. Returns `found` if it is unchanged after `looks` checks, otherwise its state at the first change. */
export type Watch = (path: string, found: Found, looks: number) => Found | null;

/**
 * Takes the lock; null means success.
 * @param watch - Default: blocks while it watches a lock of another machine, for 20 s at most.
 * @throws a node:fs error when the lock file cannot be written, and what `watch` throws.
 */
export function acquireLockFile(
  path: string,
  own: LockHolder,
  watch: Watch = watchBlocking,
): Refusal | null {
  return acquire(path, own, watch, removeExclusively);
}

type Remove = (path: string, own: LockHolder, found: Found, watch: Watch) => Refusal | null;

function acquire(path: string, own: LockHolder, watch: Watch, remove: Remove): Refusal | null {
  for (let attempt = 0; attempt < attemptsMax; attempt += 1) {
    if (createWhole(path, own)) return null;
    const found = look(path);
    if (found === null) continue; // Released just now.
    const { holder } = found;
    if (holder === null) {
      if (!found.empty || !reliesOnKernel(own)) return unknownRefusal;
      if (watchBlocking(path, found, 1) === found) removeUnchanged(path, own, found);
      continue;
    }
    const verdict = judge(holder, own);
    if (verdict === "runs" || verdict === "unknown") return { holder, certain: verdict === "runs" };
    if (verdict !== "ended") {
      const next = watch(path, found, verdict === "watch" ? looksMax : looksBrief);
      if (next === null) continue;
      if (next !== found) return { holder: next.holder ?? holder, certain: true };
    }
    const other = remove(path, own, found, watch);
    if (other !== null) return other;
  }
  return unknownRefusal;
}

/** Never throws: a file that cannot be removed stays, as after a crash. So does another process's lock file. */
export function releaseLockFile(path: string, own: LockHolder): void {
  const holder = readLockFile(path);
  if (holder !== null && isSameLock(holder, own)) discard(path);
}

/** The holder that the lock file names, running or not. Null if there is none or the file is unreadable. */
export function readLockFile(path: string): LockHolder | null {
  return look(path)?.holder ?? null;
}

export interface Found {
  /** Null if the file cannot be read or parsed. It still counts as a lock. */
  readonly holder: LockHolder | null;
  /** A power cut could leave an empty file of early 0.1.0. It is ignored if the kernel's lock is enough. */
  readonly empty: boolean;
  /** Differs after each renewal. */
  readonly stamp: string;
}

/** Null when there is no such file. */
export function look(path: string): Found | null {
  try {
    const status = lstatSync(path);
    const text = status.isSymbolicLink() ? readlinkSync(path) : readFileSync(path, "utf8");
    const holder = status.isSymbolicLink() ? parseLink(text) : parseHolder(text);
    // The content is as fresh as the file server's. The status may be cached, so it only supplements the content.
    return { holder, empty: /^\0*$/.test(text), stamp: `${status.mtimeMs} ${text}` };
  } catch (error) {
    if ((error as NodeJS.ErrnoException).code === "ENOENT") return null;
    return { holder: null, empty: false, stamp: "" };
  }
}

export function waitText(pid: number): string {
  return (
    `process ${pid} has left a lock on the data file, from another machine or from before a ` +
    "reboot; waiting up to 20 s to see whether it is still running"
  );
}

function watchBlocking(path: string, found: Found, looks: number): Found | null {
  for (let count = 0; count < looks; count += 1) {
    // Not `process.emitWarning`, which would print only after the wait.
    if (count === looksSilent)
      console.error(`pacioli: ${path}: ${waitText(found.holder?.pid ?? 0)}`);
    sleep(lookMs);
    const next = look(path);
    if (next?.stamp !== found.stamp) return next;
  }
  return found;
}

/** Removes a lock whose holder has exited, unless it has changed. Refused while another process is removing it. */
function removeExclusively(
  path: string,
  own: LockHolder,
  found: Found,
  watch: Watch,
): Refusal | null {
  const takeover = `${path}.takeover`;
  const other = acquire(takeover, own, watch, removeUnchanged);
  if (other !== null) return other;
  try {
    return removeUnchanged(path, own, found);
  } finally {
    releaseLockFile(takeover, own);
  }
}

function removeUnchanged(path: string, _own: LockHolder, found: Found): null {
  if (look(path)?.stamp === found.stamp) removeFile(path);
  return null;
}

/**
 * Creates the file with its whole content at once, so that no reader finds it half written. Returns false if the file
 * exists. A failure leaves nothing behind.
 */
function createWhole(path: string, own: LockHolder): boolean {
  const draft = `${path}.${randomBytes(4).toString("hex")}`;
  try {
    writeNew(draft, formatHolder(own));
    linkSync(draft, path);
    return true;
  } catch (error) {
    const { code = "", syscall } = error as NodeJS.ErrnoException;
    if (code === "EEXIST") return false;
    if (code === "ENOSPC" || code === "EDQUOT") return createLink(path, own, error);
    // A folder that refuses the draft refuses the lock file too.
    if ((code !== "EACCES" || syscall === "link") && isLinkRefused(code))
      return createInPlace(path, own);
    throw error;
  } finally {
    discard(draft);
  }
}

function createInPlace(path: string, own: LockHolder): boolean {
  try {
    writeNew(path, formatHolder(own));
    return true;
  } catch (error) {
    if ((error as NodeJS.ErrnoException).code === "EEXIST") return false;
    throw error;
  }
}

/** After a power cut the file is complete or absent. A file that cannot be written completely is removed. */
function writeNew(path: string, text: string): void {
  const fd = openSync(path, "wx");
  try {
    try {
      writeFileSync(fd, text);
      syncIfPossible(fd);
    } catch (error) {
      closeQuietly(fd);
      throw error;
    }
    closeSync(fd); // A network file system may report a full disk only now.
  } catch (error) {
    discard(path);
    throw error;
  }
}

/** Only a full disk matters here. Other disk errors show when the data file is used. */
function syncIfPossible(fd: number): void {
  try {
    fsyncSync(fd);
  } catch (error) {
    const { code } = error as NodeJS.ErrnoException;
    if (code === "ENOSPC" || code === "EDQUOT") throw error;
  }
}

function createLink(path: string, own: LockHolder, noSpace: unknown): boolean {
  try {
    symlinkSync(formatLink(own), path);
    return true;
  } catch (error) {
    if ((error as NodeJS.ErrnoException).code === "EEXIST") return false;
    throw noSpace;
  }
}
