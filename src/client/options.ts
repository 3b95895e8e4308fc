/**
 * Warns about misspelled option names. `timeoutMS: 5000` would make calls wait forever, unnoticed until a server goes
 * down. Existing applications run with such names, so this is a process warning and not an error.
 */
import { unknownName } from "./short-records.ts";
import { nearestName } from "./suggest.ts";

/** Names already checked, so that thousands of calls do not repeat a warning. */
const told = new Set<string>();
const toldMax = 100;

/** @param where - The function that takes the options, for the message. */
export function warnOfUnknown(where: string, options: object, names: readonly string[]): void {
  for (const name in options) {
    if (names.includes(name)) continue;
    const option = `${where}: ${name}`;
    if (told.has(option) || told.size === toldMax) continue;
    told.add(option);
    // A name that resembles no option may be the application's own.
    if (nearestName(name, names) === undefined) continue;
    process.emitWarning(`${where}: ${unknownName("option", name, names)}`, "PacioliWarning");
  }
}
