/**
 * Writes a timeline or a trace. Repeating a command replaces its earlier output, but a mistyped path must never
 * destroy a data file. So a file with content is replaced only if it starts like the new one.
 */
import { closeSync, openSync, readSync, statSync, writeFileSync } from "node:fs";

/** Equal in all timelines (the doctype) and in all traces (the first field names). */
const signatureSize = 15;

/** @throws With a reason that the user can act on. */
export function writeOutput(path: string, content: Buffer): void {
  const existing = statSync(path, { throwIfNoEntry: false });
  const hasContent = existing?.isBlockDevice() || (existing?.isFile() && existing.size > 0);
  if (hasContent && !signatureOf(path).equals(content.subarray(0, signatureSize))) {
    throw new Error("it holds other data; remove it or give another name");
  }
  writeFileSync(path, content);
}

function signatureOf(path: string): Buffer {
  const signature = Buffer.alloc(signatureSize);
  const fd = openSync(path, "r");
  try {
    return signature.subarray(0, readSync(fd, signature));
  } finally {
    closeSync(fd);
  }
}
