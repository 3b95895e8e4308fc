/** Explains in one sentence that the system ran out of file descriptors or memory, and what the user can do. */
import { MemoryError } from "../native/system/memory.ts";
import { processLimit } from "../native/system/process-limits.ts";

/** Files that a server opens in addition to one per connection. */
const filesBeside = 200;

/** @returns Null when the error is about something else. */
export function shortageText(error: unknown): string | null {
  if (!(error instanceof Error)) return null;
  const { code, path, message } = error as NodeJS.ErrnoException;
  if (code === "EMFILE" || code === "ENFILE") {
    const what = path === undefined ? "another file" : `'${path}'`;
    return `Cannot open ${what} because too many files are open; ${filesAdvice(code)}.`;
  }
  const noMemory =
    error instanceof MemoryError ||
    code === "ENOMEM" ||
    code === "ENOBUFS" ||
    // V8's messages for a failed allocation; these errors have no code.
    (error instanceof RangeError && /allocation failed|could not allocate/i.test(message));
  return noMemory
    ? `not enough memory (${message}); ${memoryAdvice(processLimit("address space"))}.`
    : null;
}

function filesAdvice(code: string): string {
  if (code === "ENFILE") {
    return (
      "the whole system has reached its limit: raise it ('sysctl fs.file-max'), or " +
      "stop the process that holds too many files open"
    );
  }
  return (
    "raise the limit ('ulimit -n', or LimitNOFILE= of a service); a server " +
    `needs ${filesBeside} files plus one per connection`
  );
}

/** @param limit - The address space limit in bytes; null if there is none. */
export function memoryAdvice(limit: number | null): string {
  if (limit === null) {
    return "free some memory, or use --development or a smaller --cache-grid or --cache-accounts";
  }
  const mebibytes = Math.floor(limit / 2 ** 20);
  return (
    `this process is limited to ${mebibytes} MiB of address space, but a server reserves several ` +
    "gigabytes of it without using them: remove the limit ('ulimit -v unlimited')"
  );
}
