/**
 * Warns about misspelled option names. `timeoutMS: 5000` would make calls wait forever, unnoticed until a server goes
 * down. Existing applications run with such names, so this is a process warning and not an error.
 */
import { shown } from "./fields.ts";
import { unknownName } from "./short-records.ts";
import { nearestName } from "./suggest.ts";

/** Names already checked, so that thousands of calls do not repeat a warning. */
const told = new Set<string>();
const toldMax = 100;

/**
 * Warns about the names under which other libraries take TLS settings. A client that is given only those would connect
 * without TLS. Names that resemble `tls` are left to `warnOfUnknown`.
 */
export function warnOfMisplacedTls(options: object): void {
  for (const name in options) {
    if (!/^(tls|ssl|secure|ca$|cert$)/i.test(name) || nearestName(name, ["tls"])) continue;
    if (isTold(`createClient without TLS: ${name}`)) continue;
    const text = `there is no option ${shown(name)}, so the client connects without TLS`;
    process.emitWarning(`createClient: ${text}; write tls: { ca, cert, key }`, "PacioliWarning");
  }
}

function isTold(option: string): boolean {
  if (told.has(option) || told.size === toldMax) return true;
  told.add(option);
  return false;
}

/** @param where - The function that takes the options, for the message. */
export function warnOfUnknown(where: string, options: object, names: readonly string[]): void {
  for (const name in options) {
    if (names.includes(name)) continue;
    if (isTold(`${where}: ${name}`)) continue;
    // A name that resembles no option may be the application's own.
    if (nearestName(name, names) === undefined) continue;
    process.emitWarning(`${where}: ${unknownName("option", name, names)}`, "PacioliWarning");
  }
}
