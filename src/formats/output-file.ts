/**
 * A file that appears under its name only when it is complete and durable, and never replaces another. Until then it is
 * a draft in the same folder.
 */
import { randomBytes } from "node:crypto";
import { open } from "node:fs/promises";
import { dirname } from "node:path";
import { syncDirectory } from "../io/files.ts";
import { giveName, removeFile } from "../io/give-name.ts";
import { isTaken, writeError } from "../io/new-files.ts";
import { discardTree } from "../native/system/clean-up.ts";
import { endBy } from "../service/stop-signals.ts";
import { Appender } from "./appender.ts";

const signals = ["SIGINT", "SIGTERM", "SIGHUP"] as const;
const temporaries = new Set<string>();

function onSignal(signal: (typeof signals)[number]): void {
  for (const path of temporaries) discardTree(path);
  endBy(signal);
}

/** Calls `use` with an unused name beside `path`. Whatever has that name is removed afterwards, or on a stop signal. */
export async function withTemporary<Result>(
  path: string,
  use: (temporary: string) => Promise<Result>,
): Promise<Result> {
  const temporary = `${path}.${randomBytes(4).toString("hex")}.draft`;
  if (temporaries.size === 0) for (const signal of signals) process.on(signal, onSignal);
  temporaries.add(temporary);
  try {
    return await use(temporary);
  } catch (error) {
    // Other errors with a code, such as a client's, are not about this file.
    throw error instanceof Error && "syscall" in error ? writeError(error, path) : error;
  } finally {
    temporaries.delete(temporary);
    if (temporaries.size === 0) for (const signal of signals) process.off(signal, onSignal);
    discardTree(temporary);
  }
}

/** @throws {UserError} if something has this name. */
export function refuseExisting(path: string): void {
  if (isTaken(path)) throw writeError({ code: "EEXIST" }, path);
}

/** @throws {UserError} */
export function writeOutput<Result>(
  path: string,
  write: (file: Appender) => Promise<Result>,
): Promise<Result> {
  refuseExisting(path);
  return withTemporary(path, async (draft) => {
    // As private as a data file.
    const file = await open(draft, "wx", 0o600);
    let result: Result;
    try {
      const appender = new Appender(file);
      result = await write(appender);
      await appender.settled();
      await file.sync();
    } finally {
      await file.close().catch(() => {}); // The sync has reported any lost write.
    }
    giveName(draft, path);
    removeFile(draft);
    syncDirectory(dirname(path));
    return result;
  });
}
