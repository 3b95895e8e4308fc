/** What an operator can do when the system has no descriptor or no memory for a connection; for the log. */
import { getSystemErrorName } from "node:util";

const noMemory = "the system has no memory for it: free some";

const remedies: Readonly<Record<string, string>> = {
  EMFILE:
    "this process has as many files open as it may: raise the limit ('ulimit -n', or LimitNOFILE= of its service) and start it again",
  ENFILE:
    "the whole system has as many files open as it may: raise the limit ('sysctl fs.file-max'), or stop what opens so many",
  ENOBUFS: noMemory,
  ENOMEM: noMemory,
};

/** @param error - A negative errno. @returns Its name, and the remedy if it is one of these. */
export function errorWithRemedy(error: number): string {
  const name = getSystemErrorName(error);
  const remedy = remedies[name];
  return remedy === undefined ? name : `${name}, ${remedy}`;
}
