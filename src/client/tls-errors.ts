/**
 * Says why a TLS connection to a server ended before the server sent any data, and whether the server refused it or
 * may only be down.
 *
 * In TLS 1.3 the client's handshake ends before the server has seen the client's certificate. A refusal of that
 * certificate therefore arrives on a connection that looks open: as an alert, or only as the connection's end.
 */

export interface TlsEnd {
  /** Continues a sentence whose subject is the server's address. */
  readonly text: string;
  /** Whether the settings of one end must change. `possible`: a server that stops or is full can look the same. */
  readonly refusal: "certain" | "possible" | "no";
}

/** The code of the error for a server that accepts the connection but does not finish the handshake. */
export const handshakeTimeoutCode = "ERR_TLS_HANDSHAKE_TIMEOUT";

/** Characters. */
const shownMax = 1024;

/** Makes text from a server or certificate safe for one line of a terminal or log. */
export function printable(text: string): string {
  return text
    .slice(0, shownMax)
    .replace(/[\p{Cc}\p{Cf}\p{Zl}\p{Zp}]+/gu, " ")
    .trim();
}

const unknownAuthority =
  "has a certificate from an unknown CA; give the certificate of the CA that signed it";

/** By the code of Node.js for OpenSSL's verdict on the server's certificate. */
const verdicts: ReadonlyMap<string, string> = new Map([
  ["UNABLE_TO_GET_ISSUER_CERT", unknownAuthority],
  ["UNABLE_TO_GET_ISSUER_CERT_LOCALLY", unknownAuthority],
  ["UNABLE_TO_VERIFY_LEAF_SIGNATURE", unknownAuthority],
  ["SELF_SIGNED_CERT_IN_CHAIN", unknownAuthority],
  ["DEPTH_ZERO_SELF_SIGNED_CERT", unknownAuthority],
  // Another CA has the same name.
  ["CERT_SIGNATURE_FAILURE", unknownAuthority],
  ["CERT_HAS_EXPIRED", "has an expired certificate or CA; renew it"],
  ["CERT_NOT_YET_VALID", "has a certificate that is not yet valid; check this machine's clock"],
  ["INVALID_PURPOSE", "has a certificate that is not meant for servers"],
]);

const refusedOurs = "refused this client's certificate";

/** By OpenSSL's reason. Its prefix differs between versions, and a failed write has it only in the message. */
const reasons: readonly (readonly [RegExp, string])[] = [
  [/alert.certificate.required/i, "requires a client certificate; give one with its key"],
  [/alert.unknown.ca/i, `${refusedOurs}: it is from an unknown CA`],
  [/alert.certificate.expired/i, `${refusedOurs}: it has expired`],
  [/alert.bad.certificate/i, `${refusedOurs}: it is not yet valid, or otherwise unacceptable`],
  [/alert.unsupported.certificate/i, `${refusedOurs}: it is not meant for clients`],
  [/alert.decrypt.error/i, `${refusedOurs}: its signature is not that of the server's CA`],
  [/alert.(certificate.(unknown|revoked)|access.denied)/i, refusedOurs],
  [/alert.protocol.version|unsupported.protocol/i, "does not support TLS 1.3"],
  [/wrong.version.number|packet.length.too.long/i, "does not use TLS; check the address"],
];

interface SocketError extends Error {
  readonly code?: unknown;
  /** Of a name mismatch: the name that was expected, and the certificate. */
  readonly host?: string;
  readonly cert?: { readonly subjectaltname?: string };
}

/**
 * @param error - The socket's first error; null if it only closed.
 * @param verified - This side's handshake had ended.
 * @returns Null for an error that has nothing to do with TLS, such as a refused TCP connection.
 */
export function explainTlsEnd(error: SocketError | null, verified: boolean): TlsEnd | null {
  const code = typeof error?.code === "string" ? error.code : "";
  if (error === null || code === "ECONNRESET" || code === "EPIPE") {
    const text = verified
      ? "closed the connection without replying; perhaps it refuses this client's certificate, requires one, or serves another cluster"
      : "closed the connection during the TLS handshake; perhaps it does not use TLS";
    return { text, refusal: "possible" };
  }
  if (code === handshakeTimeoutCode) {
    const text =
      "did not finish the TLS handshake; perhaps the network drops large packets (check the MTU), or it is busy, or does not use TLS";
    return { text, refusal: "no" };
  }
  if (code === "ERR_TLS_CERT_ALTNAME_INVALID") {
    const names = printable(error.cert?.subjectaltname ?? "no subject alternative name").slice(
      0,
      200,
    );
    const text = `has a certificate for the wrong name: it lists ${names}, not ${error.host}; connect by a listed name, or give one as the server name`;
    return { text, refusal: "certain" };
  }
  const said = `${code} ${error.message}`;
  const known = verdicts.get(code) ?? reasons.find(([reason]) => reason.test(said))?.[1];
  if (known !== undefined) return { text: known, refusal: "certain" };
  if (code.startsWith("ERR_SSL_") || code === "EPROTO") {
    const reason = /SSL routines:[^:]*:([^:]+)/.exec(error.message)?.[1] ?? code;
    return { text: `failed in TLS (${printable(reason)})`, refusal: "possible" };
  }
  if (/CERT|CRL|INVALID_CA|PATH_LENGTH|ISSUER|UNSPECIFIED/.test(code)) {
    return { text: `has an invalid certificate (${printable(error.message)})`, refusal: "certain" };
  }
  return null;
}

/** Whether these first bytes from a server are a TLS alert: its answer to a client without TLS. */
export function isTlsAlert(bytes: Uint8Array): boolean {
  const [type, major, , sizeHigh, sizeLow] = bytes;
  return type === 21 && major === 3 && sizeHigh === 0 && sizeLow === 2;
}
