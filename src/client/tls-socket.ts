/**
 * Opens TLS connections to servers, for the client and the commands. A connection uses TLS 1.3 and a full handshake,
 * and the server's certificate is always verified. Defaults that the environment or a flag of Node.js can weaken are
 * set explicitly.
 */
import { X509Certificate } from "node:crypto";
import { isIP, type OnReadOpts } from "node:net";
import type * as Tls from "node:tls";
import { withoutFinalDot } from "../wire/addresses.ts";
import { provesName, secureContextOptions } from "../wire/tls-parameters.ts";
import { handshakeTimeoutCode } from "./tls-errors.ts";
import type { TlsSettings } from "./tls-options.ts";

/** Settings in OpenSSL's form. Any number of connections can share them. */
export interface TlsClient {
  readonly context: Tls.SecureContext;
  readonly servername: string | undefined;
}

/** Idle time before the system sends TCP keepalive probes. Milliseconds. */
export const keepAliveAfterMs = 5000;

export const connectTimeoutText = "it did not answer, and the attempt timed out";

/** Not an import, so that a program without TLS does not load the module. Bundlers leave this call alone. */
function nodeTls(): typeof Tls {
  return process.getBuiltinModule("node:tls");
}

/** @throws {Error} if OpenSSL does not accept the credentials, for example because the key is too short. */
export function tlsClientOf(settings: TlsSettings): TlsClient {
  const context = nodeTls().createSecureContext(secureContextOptions(settings));
  return { context, servername: settings.servername };
}

/** A server must prove the name that the user gave, whichever of its addresses is dialled. */
export function withHostName({ context, servername }: TlsClient, hostName: string): TlsClient {
  return { context, servername: servername ?? hostName };
}

/** An error in the form that `tls.checkServerIdentity` gives. */
function checkName(host: string, cert: Tls.PeerCertificate): Error | undefined {
  if (provesName(new X509Certificate(cert.raw), host)) return undefined;
  const code = "ERR_TLS_CERT_ALTNAME_INVALID";
  return Object.assign(new Error("the certificate is for another name"), { code, host, cert });
}

/**
 * Every error destroys the socket, so `close` always follows it.
 * @param withinMs - For connecting and the handshake together.
 * @param onVerified - The server has proved its name. Nothing may be written before this call. The server judges this
 * side's certificate only afterwards.
 */
export function openTlsSocket(
  host: string,
  port: number,
  { context, servername }: TlsClient,
  withinMs: number,
  onVerified: () => void,
  onread?: OnReadOpts,
): Tls.TLSSocket {
  const tls = nodeTls();
  // A certificate lists a link-local address without its interface.
  const name = withoutFinalDot(servername ?? host).replace(/%.*/, "");
  const socket = tls.connect({
    host,
    port,
    secureContext: context,
    rejectUnauthorized: true,
    ...(onread && { onread }),
    // RFC 6066 allows only host names in the handshake.
    ...(isIP(name) === 0 ? { servername: name } : {}),
    checkServerIdentity: (_, certificate) => checkName(name, certificate),
  });
  // The socket's own timeout would restart with every byte of a slow handshake.
  const timer = setTimeout(() => {
    const code = socket.connecting ? undefined : handshakeTimeoutCode;
    socket.destroy(Object.assign(new Error(connectTimeoutText), { code }));
  }, withinMs);
  timer.unref();
  // `tls.connect` documents neither of these two as an option.
  socket.once("connect", () => socket.setNoDelay(true).setKeepAlive(true, keepAliveAfterMs));
  socket.once("secureConnect", () => {
    clearTimeout(timer);
    onVerified();
  });
  // After the handshake, Node.js reports an alert but leaves the socket open.
  socket.on("error", () => socket.destroy());
  socket.once("close", () => clearTimeout(timer));
  return socket;
}
