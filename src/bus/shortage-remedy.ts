/** Advice for the log when the system has no descriptor or no memory for a connection. */
import { errnoName } from "../io/portable/errno.ts";

const noMemory = "the system is out of memory: free some memory";

const remedies: Readonly<Record<string, string>> = {
  EMFILE:
    "this process has reached its open file limit: raise the limit ('ulimit -n', or " +
    "LimitNOFILE= of its service) and restart it",
  ENFILE:
    "the whole system has reached its open file limit: raise the limit ('sysctl " +
    "fs.file-max'), or stop the process that holds too many files open",
  ENOBUFS: noMemory,
  ENOMEM: noMemory,
};

/** @param error - A negative errno. @returns Its name, and the remedy if one is known. */
export function errorWithRemedy(error: number): string {
  const name = errnoName(error);
  const remedy = remedies[name];
  return remedy === undefined ? name : `${name}, ${remedy}`;
}
