/** The resource limits of this process (`ulimit`), as far as the system reports them. */
import { readFileSync } from "node:fs";

/** As Linux names them. */
type ProcessLimit = "open files" | "address space";

/** The current limit, in files or bytes; null if there is none or the system does not report it. */
export function processLimit(name: ProcessLimit): number | null {
  try {
    return limitIn(readFileSync("/proc/self/limits", "latin1"), name);
  } catch {
    return null;
  }
}

/** @param table - The content of `/proc/self/limits`. */
export function limitIn(table: string, name: ProcessLimit): number | null {
  const soft = new RegExp(`^Max ${name} +(\\d+) `, "m").exec(table);
  return soft === null ? null : Number(soft[1]);
}
