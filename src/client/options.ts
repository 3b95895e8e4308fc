/**
 * Warns about misspelled option names. `timeoutMS: 5000` would make calls wait forever, unnoticed until a server goes
 * down. Existing applications run with such names, so this is a process warning and not an error. Only a name
 * that would cost the client its TLS is refused.
 */
import { shown } from "./fields.ts";
import { unknownName } from "./short-records.ts";
import { nearestName } from "./suggest.ts";

/** Names already checked, so that thousands of calls do not repeat a warning. */
const told = new Set<string>();
const toldMax = 100;

/** Other libraries take TLS settings under such names, as `ssl`, `useTLS` and `caFile`. */
function isAboutTls(name: string): boolean {
  const words = name
    .replace(/([a-z])([A-Z])/g, "$1 $2")
    .toLowerCase()
    .split(/[^a-z]+/);
  if (words.some((word) => /^(m?tls|tsl|lts|ssl)$/.test(word))) return true;
  const joined = words.join("");
  return (
    /^(tls|ssl|secure|(pfx|rejectunauthorized|encrypt(ed|ion)?)$)/.test(joined) ||
    /^(root|client|server)?(cas?|(ca)?cert(ificate)?s?)(chain|bundle)?(file|path|pem)?$/.test(
      joined,
    )
  );
}

/** For a client without `tls`, which would trust any server although the program asked for more. @throws {TypeError} */
export function refuseMisplacedTls(options: object): void {
  for (const name in options) {
    if (name === "tls" || !isAboutTls(name)) continue;
    throw new TypeError(
      `createClient: there is no option ${shown(name)}; write tls: { ca, cert, key }, or remove it to connect without TLS`,
    );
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
