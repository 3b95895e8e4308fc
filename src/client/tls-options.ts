/**
 * The options `tls` and `token` of `createClient`, and their checks. A mistake here could send money over a connection
 * that is less protected than intended, so nothing is ignored or guessed. No message repeats a value: it may be a secret.
 */
import { isIP } from "node:net";
import { tokenFault } from "../wire/access-messages.ts";
import { credentialsFault, pemSizeMax } from "../wire/credentials.ts";
import { refuseUnknown } from "./options.ts";

/** How the client verifies servers, and its own certificate. Each part is the content of a PEM file, not its path. */
export interface TlsOptions {
  /** The authorities that sign the servers' certificates. Default: those that Node.js trusts. */
  readonly ca?: string | Uint8Array | readonly (string | Uint8Array)[] | undefined;
  /** The client's certificate, followed by any intermediate ones. Servers with `--tls-ca` require it. */
  readonly cert?: string | Uint8Array | undefined;
  /** The private key of `cert`, without a passphrase. */
  readonly key?: string | Uint8Array | undefined;
  /** The name or IP address that every server's certificate must list. Default: the host in its address. */
  readonly servername?: string | undefined;
}

/** `TlsOptions` as texts. */
export interface TlsSettings {
  readonly ca?: string | undefined;
  readonly cert?: string | undefined;
  readonly key?: string | undefined;
  readonly servername?: string | undefined;
}

const tlsNames = ["ca", "cert", "key", "servername"];
const hostName = /^[\w-]{1,63}(\.[\w-]{1,63})*$/;

function kindOf(value: unknown): string {
  if (value === null || value === undefined || typeof value === "boolean") return String(value);
  if (typeof value !== "object") return `a ${typeof value}`;
  if (ArrayBuffer.isView(value)) return "bytes";
  if (Array.isArray(value)) return "an array";
  return "then" in value ? "a promise" : "an object";
}

/** Copies the options. @throws {TypeError} if their form is wrong. */
export function tlsSettingsOf(options: unknown): TlsSettings {
  if (kindOf(options) !== "an object") {
    throw new TypeError(`tls must be an object such as { ca, cert, key }, got ${kindOf(options)}`);
  }
  refuseUnknown("tls", options as object, tlsNames);
  const { ca, cert, key, servername } = options as Record<keyof TlsOptions, unknown>;
  if (servername !== undefined && !isServerName(servername)) {
    throw new TypeError("tls.servername must be a host name or an IP address, without a port");
  }
  const authorities: unknown[] = Array.isArray(ca) ? ca : [ca];
  return {
    ca: ca === undefined ? undefined : authorities.map((one) => pemOf("ca", one)).join("\n"),
    cert: cert === undefined ? undefined : pemOf("cert", cert),
    key: key === undefined ? undefined : pemOf("key", key),
    servername,
  };
}

function isServerName(name: unknown): name is string {
  return typeof name === "string" && name.length <= 253 && (isIP(name) > 0 || hostName.test(name));
}

function pemOf(part: keyof TlsOptions, value: unknown): string {
  // No `instanceof`: a test runner may have its own `Uint8Array`.
  if (typeof value !== "string" && !ArrayBuffer.isView(value)) {
    throw new TypeError(`tls.${part} must be PEM text in a string or Buffer, got ${kindOf(value)}`);
  }
  if ((typeof value === "string" ? value.length : value.byteLength) > pemSizeMax) {
    throw new TypeError(`tls.${part} is larger than 1 MiB; give the content of a PEM file`);
  }
  const text = typeof value === "string" ? value : new TextDecoder().decode(value as Uint8Array);
  if (typeof value === "string" && /^[^\n]+$/.test(text) && !text.includes("-----")) {
    throw new TypeError(
      `tls.${part} looks like a path, not like PEM text; give the file's content: readFileSync(path)`,
    );
  }
  return text;
}

/** @throws {TypeError} unless the credentials can work now. */
export function checkCredentials(credentials: TlsSettings): void {
  const fault = credentialsFault(credentials, Date.now());
  if (fault !== null) throw new TypeError(`tls.${fault.part} ${fault.text}`);
}

/** @throws {TypeError} */
export function checkToken(token: unknown): string {
  if (typeof token !== "string") {
    throw new TypeError(`token must be a string, got ${kindOf(token)}`);
  }
  const fault = /[\r\n]$/.test(token) ? "it ends with a line break; trim it" : tokenFault(token);
  if (fault !== null) throw new TypeError(`token is invalid: ${fault}`);
  return token;
}
