/** Addresses of replicas as people write them: on a command line, and to a client. */
import { isIP } from "node:net";

export interface SocketAddress {
  /** A host name, or an IPv4 or IPv6 address without brackets. A link-local one names its interface: fe80::1%eth0. */
  readonly host: string;
  readonly port: number;
}

export const defaultHost = "127.0.0.1";
export const defaultPort = 3001;

/** Replicas and standbys together; the wire's limit on a list of addresses. */
const addressesMax = 12;

/** The addresses of a comma-separated list, or a sentence that says what is wrong with it. */
export function parseAddresses(text: string): readonly SocketAddress[] | string {
  const parts = text.split(",");
  if (parts.length > addressesMax) {
    return `at most ${addressesMax} addresses can be given, not ${parts.length}.`;
  }
  const result: SocketAddress[] = [];
  for (const part of parts) {
    if (part.trim() === "") return `an address is missing next to a comma in '${text}'.`;
    const address = parseAddress(part.trim());
    if (typeof address === "string") return address;
    if (result.some((other) => other.host === address.host && other.port === address.port)) {
      return `'${part.trim()}' is in the list twice; give each replica its own address.`;
    }
    result.push(address);
  }
  return result;
}

function parseAddress(text: string): SocketAddress | string {
  if (/^[0-9]+$/.test(text)) return withPort(defaultHost, text, text);
  const scheme = /^[a-z]+:\/\//i.exec(text)?.[0];
  if (scheme !== undefined) return `write '${text}' without '${scheme}'.`;
  const bracketed = /^\[([^\]]*)\](?::(.*))?$/.exec(text);
  if (bracketed !== null) {
    if (isIP(bracketed[1]!) !== 6) return notIpv6(bracketed[1]!);
    return withPort(bracketed[1]!, bracketed[2], text);
  }
  if (isIP(text) === 6) return `write the IPv6 address '${text}' in brackets: [${text}]:3001.`;
  const colon = text.indexOf(":");
  const host = colon < 0 ? text : text.slice(0, colon);
  if (isIP(host) !== 4 && !isHostName(host)) {
    return (
      `'${text}' is not an address; write a port (3001), or an IP address or the name of a host and ` +
      "a port (127.0.0.1:3001, [::1]:3001 or ledger-0:3001)."
    );
  }
  return withPort(host, colon < 0 ? undefined : text.slice(colon + 1), text);
}

function notIpv6(text: string): string {
  const zone = text.indexOf("%");
  if (zone < 0 || isIP(text.slice(0, zone)) !== 6) return `'${text}' is not an IPv6 address.`;
  return (
    `'${text}' does not name an interface after its %; write letters, digits, dots, colons and dashes, as in ` +
    "[fe80::1%eth0]:3001."
  );
}

const hostLabel = "[A-Za-z0-9_](?:[A-Za-z0-9_-]{0,61}[A-Za-z0-9_])?";
const hostName = new RegExp(`^${hostLabel}(?:\\.${hostLabel})*$`);

/** Labels with dots between; the last one is no number, as it would be in a mistyped IP address. */
export function isHostName(given: string): boolean {
  const text = withoutFinalDot(given);
  if (text.length > 253 || !hostName.test(text)) return false;
  return /[A-Za-z_]/.test(text.slice(text.lastIndexOf(".") + 1));
}

/** A final dot spares a lookup the search domains. Certificates and TLS handshakes have names without it. */
export function withoutFinalDot(name: string): string {
  return name.replace(/\.$/, "");
}

function withPort(host: string, port: string | undefined, text: string): SocketAddress | string {
  if (port === undefined) return { host, port: defaultPort };
  if (!/^[0-9]{1,5}$/.test(port) || Number(port) > 65_535) {
    return `the port in '${text}' must be a whole number from 0 to 65535.`;
  }
  return { host, port: Number(port) };
}

/** `127.0.0.1:3001` or `[::1]:3001`. The brackets show where an IPv6 address ends. */
export function formatAddress(host: string, port: number): string {
  return host.includes(":") ? `[${host}]:${port}` : `${host}:${port}`;
}
