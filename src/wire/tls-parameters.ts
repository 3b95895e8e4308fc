/**
 * What every end of a TLS connection allows, whether it is a server, a client or the connector. Each value is set
 * explicitly, so that no default of Node.js, flag or configuration of OpenSSL weakens it.
 */
import { constants, type X509Certificate } from "node:crypto";
import { isIP } from "node:net";
import type { SecureContextOptions } from "node:tls";
import { withoutFinalDot } from "./addresses.ts";
import { authoritiesOf, type Credentials } from "./credentials.ts";

export const cipherSuites =
  "TLS_AES_256_GCM_SHA384:TLS_CHACHA20_POLY1305_SHA256:TLS_AES_128_GCM_SHA256";

/**
 * The default list of OpenSSL 3.0 has finite-field groups, with which one ClientHello costs a server 135 ms. A star
 * sends a key share at once. native/tls/session.cc has the same lists.
 */
const groups = "X25519:P-256:P-384";
const groupsFrom35 = "*X25519MLKEM768:*X25519:P-256:P-384";

/** For `tls.createSecureContext`. Without a CA, the authorities that Node.js trusts apply. */
export function secureContextOptions({ ca, cert, key }: Credentials): SecureContextOptions {
  // Node.js would find certificates in more forms than the checks did, and would take no CA for all public ones.
  const authorities = ca === undefined ? undefined : authoritiesOf(ca).map(String);
  if (authorities?.length === 0) throw new Error("no valid certificate");
  const versions = { minVersion: "TLSv1.3", maxVersion: "TLSv1.3" } as const;
  const common = {
    ca: authorities,
    allowPartialTrustChain: ca !== undefined,
    cert,
    key,
    ...versions,
  };
  const [major = 0, minor = 0] = (process.versions.openssl ?? "").split(".").map(Number);
  // Electron and Bun have BoringSSL, which knows neither these lists nor security levels.
  if (major < 3) return common;
  return {
    ...common,
    // The security level is part of the list for older versions, which must name a cipher.
    ciphers: `${cipherSuites}:HIGH:@SECLEVEL=2`,
    ecdhCurve: major > 3 || minor >= 5 ? groupsFrom35 : groups,
    secureOptions: constants.SSL_OP_NO_TICKET,
  };
}

/**
 * Whether a server's certificate is for this host name or IP address, by RFC 9525. `tls.checkServerIdentity` also
 * accepts a common name and partial wildcards, and in some versions mistakes an IPv6 address for a name.
 */
export function provesName(certificate: X509Certificate, name: string): boolean {
  if (isIP(name) !== 0) return certificate.checkIP(name) !== undefined;
  const rules = { subject: "never", partialWildcards: false } as const;
  return certificate.checkHost(withoutFinalDot(name), rules) !== undefined;
}
