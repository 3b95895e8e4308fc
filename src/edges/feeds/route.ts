/**
 * Tells whether a connection to a sink leaves this machine. If it does, it needs TLS or the operator's consent.
 *
 * Invariant: the answer holds for the connection itself. A name is looked up once, and only the addresses found are
 * dialled, so a name that changes in between cannot lead clear text elsewhere.
 */
import { ADDRCONFIG, type LookupAddress } from "node:dns";
import { isIP, type LookupFunction } from "node:net";
import { UserError } from "../../core/user-error.ts";
import { isLoopback } from "../../wire/address-ranges.ts";

export interface Dial {
  readonly lookup: LookupFunction;
}

export interface Route {
  /** Every address of the host is on loopback. */
  readonly isLocal: boolean;
  /** Socket options. */
  readonly dial: Dial;
}

/** Undefined if the operator allows clear text beyond loopback. Otherwise it says how, as the end of a refusal. */
export type ClearTextBan = string | undefined;

/** As a destination, the wildcard address means loopback. */
export function staysHere(address: string): boolean {
  return isLoopback(address) || address === "0.0.0.0" || address === "::";
}

/** @param host - A name, or an address without brackets. @param dial - From `SinkAddresses`. */
export async function routeTo(host: string, dial: Dial): Promise<Route> {
  if (isIP(host) !== 0) return { isLocal: staysHere(host), dial };
  const found = await new Promise<LookupAddress[]>((resolve, reject) => {
    dial.lookup(host, { all: true, hints: ADDRCONFIG }, (error, addresses) =>
      error ? reject(error) : resolve(addresses as LookupAddress[]),
    );
  });
  // Node.js cannot take an answer before `connect` has returned.
  const lookup: LookupFunction = (_name, _options, onDone) => process.nextTick(onDone, null, found);
  return { isLocal: found.every(({ address }) => staysHere(address)), dial: { ...dial, lookup } };
}

/** Returns socket options that reach only loopback. @throws {UserError} With `refusal`, for any other host. */
export async function dialLocally(host: string, dial: Dial, refusal: string): Promise<Dial> {
  // A name for loopback needs no name server, so it is useless to wait until one knows this name.
  const route = await routeTo(host, dial).catch(() => undefined);
  if (!route?.isLocal) throw new UserError(refusal);
  return route.dial;
}
