/** Checks of the path and the replica index that a command is given for a new data file. */
import { closeSync, existsSync, openSync, readSync } from "node:fs";
import { dirname } from "node:path";
import { codeOf, fileError, isBlockDevice } from "../io/files.ts";
import { CommandError } from "./command-error.ts";

/** The range in which file systems, partition tables and data files keep their signatures. Bytes. */
const deviceBeginning = 1024 * 1024;

/** @throws {CommandError} when there is something at the path already, or no folder for it. */
export function checkNewFile(path: string): void {
  if (isBlockDevice(path)) {
    checkEmptyDevice(path);
    return;
  }
  if (existsSync(path)) {
    throw new CommandError(
      `'${path}' exists and is not overwritten; move it away, or give the name of a new file.`,
    );
  }
  if (!existsSync(dirname(path))) {
    throw new CommandError(`the folder '${dirname(path)}' does not exist; create it first.`);
  }
}

/** A block device always exists, so check its first bytes instead: they may be the only copy of some data. */
function checkEmptyDevice(path: string): void {
  const beginning = Buffer.alloc(deviceBeginning);
  try {
    const fd = openSync(path, "r");
    try {
      readSync(fd, beginning, 0, deviceBeginning, 0);
    } finally {
      closeSync(fd);
    }
  } catch (error) {
    throw fileError(path, codeOf(error));
  }
  if (beginning.every((byte) => byte === 0)) return;
  throw new CommandError(
    `the device '${path}' is not empty and is not overwritten; if you no longer need its data, ` +
      "clear its first MiB with 'dd if=/dev/zero bs=1M count=1 of=DEVICE'.",
  );
}

/** @throws {CommandError} */
export function replicaIndex(given: number | undefined, replicaCount: number): number {
  if (given === undefined && replicaCount === 1) return 0;
  const all = replicaCount === 1 ? "--replica=0" : `--replica=0 to ${replicaCount - 1}`;
  if (given === undefined) {
    throw new CommandError(
      `which of the ${replicaCount} replicas is this file for? Make one file for each, with ${all}.`,
    );
  }
  if (given >= replicaCount) {
    throw new CommandError(
      `--replica=${given} is outside a cluster of ${replicaCount}, whose indexes start at 0; give ${all}.`,
    );
  }
  return given;
}
