import { constants } from "node:os";
import { getSystemErrorMap } from "node:util";

/** What the addon returns for an error: libuv's number, which on Windows is not the negative errno. */
export function addonError(code: keyof typeof constants.errno): number {
  const known = [...getSystemErrorMap()].find(([, [name]]) => name === code);
  return known?.[0] ?? -constants.errno[code];
}
