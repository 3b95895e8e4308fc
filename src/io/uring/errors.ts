/** errno values that the ring backend acts on, in addition to those of the I/O contract. */

import { getSystemErrorName } from "node:util";

export const interrupted = -4;
export const badHandle = -9;
export const again = -11;
export const tooManyHandles = -24;
export const notSupported = -95;
export const timedOut = -62;
export const already = -114;

/**
 * Network errors that accept passes on from a connection that is already gone. The next accept may succeed. (accept(2):
 * ENETDOWN, EPROTO, ENOPROTOOPT, EHOSTDOWN, ENONET, EHOSTUNREACH, EOPNOTSUPP, ENETUNREACH, and ECONNABORTED.)
 */
export const goneBeforeAccept: ReadonlySet<number> = new Set([
  -100, -71, -92, -112, -64, -113, -95, -101, -103,
]);

/** Why the kernel refused to register a file, as text for users. */
export function registrationRefusal(error: number): string {
  const name = getSystemErrorName(error);
  return name === "ENOSPC" ? "the ring's table is full" : `the kernel refuses: ${name}`;
}
