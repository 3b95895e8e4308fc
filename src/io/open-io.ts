/**
 * Chooses the I/O backend when a process starts. `auto` picks io_uring if the addon and the kernel support it, and the
 * portable backend otherwise. One log line reports the choice and why the other backend was not used.
 */
import { platform } from "../native/system/platform.ts";
import type { FileHandle, Io } from "./io.ts";
import { PortableIo } from "./portable/portable-io.ts";
import { createUringIo } from "./uring/uring-io.ts";

export interface IoOptions {
  readonly backend: "auto" | "uring" | "portable";
  /** Which loop waits for I/O: the backend's (in a server process) or the application's. */
  readonly drive: "owned" | "guest";
  /**
   * Open files to register with the kernel, if possible. Their descriptors must stay open until `stop` has called back.
   */
  readonly files?: readonly FileHandle[];
  /** Open files whose writes go through the page cache. */
  readonly cachedFiles?: readonly FileHandle[];
  /** Without the addon: separate read descriptors, by the descriptor that writes the file. */
  readonly readFds?: ReadonlyMap<FileHandle, FileHandle>;
}

const pageCache = platform.directIo
  ? ""
  : "; files go through the page cache, since this system has no Direct I/O";

/** The requested backend is not available on this machine. */
export class IoBackendError extends Error {
  readonly code = "ERR_IO_BACKEND";
  override name = "IoBackendError";
}

/**
 * @returns The backend, not started, and one line for the log.
 * @throws {IoBackendError} `uring` was asked for by name and is not available.
 */
export function openIo(options: IoOptions): { readonly io: Io; readonly note: string } {
  const portable = (): Io => new PortableIo(undefined, options.readFds);
  if (options.backend === "portable") {
    return { io: portable(), note: `I/O backend: portable, as requested${pageCache}.` };
  }
  const result = createUringIo(options);
  if (result.io !== null) {
    const small = result.shrunk
      ? ", with a small ring, since locked memory is limited (ulimit -l)"
      : "";
    return { io: result.io, note: `I/O backend: io_uring${small}.` };
  }
  const { reason } = result;
  if (options.backend === "uring") {
    throw new IoBackendError(
      `The io_uring backend cannot be used: ${reason}. Use the 'portable' or 'auto' backend.`,
    );
  }
  return { io: portable(), note: `I/O backend: portable, since ${reason}${pageCache}.` };
}
