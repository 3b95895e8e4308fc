/** Refuses unknown options. Ignoring `timeoutMS: 5000` would make calls wait forever, unnoticed until a server goes down. */

import { nearestName } from "../core/edit-distance.ts";
import { shown } from "./fields.ts";
import { unknownName } from "./short-records.ts";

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

/** @param where - The function that takes the options, for the message. @throws {TypeError} */
export function refuseUnknown(where: string, options: object, names: readonly string[]): void {
  for (const name in options)
    if (!names.includes(name))
      throw new TypeError(`${where}: ${unknownName("option", name, names)}`);
}

/** For an application's whole configuration, as TigerBeetle's client takes it. A name that resembles no option is its own. */
export function refuseMisspelt(where: string, options: object, names: readonly string[]): void {
  for (const name in options) {
    if (names.includes(name) || nearestName(name, names) === undefined) continue;
    throw new TypeError(`${where}: ${unknownName("option", name, names)}`);
  }
}
