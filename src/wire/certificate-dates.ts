/**
 * When credentials stop working. A certificate needs every authority above it, but a CA file needs only one of its
 * authorities: it may still hold one that has been replaced.
 *
 * A fault refuses a start, so it must not be a guess. If a chain does not lead to this end's CA file, it is unknown where
 * the other end's trust begins: public chains often end in a cross-signed root that expires without harm. Only the
 * certificate and its issuer count then. The expiries still cover the whole chain.
 */
import type { X509Certificate } from "node:crypto";
import {
  authoritiesOf,
  type Credentials,
  type CredentialsFault,
  certificatesOf,
  isRoot,
  validityFault,
} from "./credentials.ts";

/** Of a file's own certificate, or of the first of its authorities to expire. */
export interface Expiry {
  /** The option that names the file, without dashes. */
  readonly file: string;
  readonly kind: "leaf" | "authority";
  /** Since 1970. */
  readonly endMs: number;
  readonly lifetimeMs: number;
}

/** Certificates may sign each other in a circle. */
const depthMax = 16;

const endOf = ({ validTo }: X509Certificate): number => Date.parse(validTo);

export class CertificateDates {
  readonly expiries: readonly Expiry[];
  /** Each needs one valid certificate. The subject begins a clause about the file. */
  private readonly needs: {
    part: keyof Credentials;
    subject: string;
    anyOf: readonly X509Certificate[];
  }[] = [];

  /** @param credentials - They passed `credentialsFault`. */
  constructor(prefix: string, { ca, cert }: Credentials) {
    const authorities = authoritiesOf(ca ?? "");
    const chain = certificatesOf(cert ?? "")!;
    const [leaf, above] = [chain.slice(0, 1), chain.slice(1)];
    this.expiries = [
      ...earliest(`${prefix}-cert`, "leaf", leaf),
      ...earliest(`${prefix}-cert`, "authority", above),
      ...earliest(`${prefix}-ca`, "authority", authorities),
    ];
    if (authorities.length > 0)
      this.needs.push({ part: "ca", subject: "has a CA that ", anyOf: authorities });
    const certain = this.needs.length + 2;
    let anyOf = leaf;
    let anchored = false;
    for (let depth = 0; depth < depthMax && anyOf.length > 0; depth += 1) {
      this.needs.push({ part: "cert", subject: depth === 0 ? "" : "depends on a CA that ", anyOf });
      const signed = anyOf[0]!;
      if (anchored || isRoot(signed)) break;
      // As in OpenSSL, a trusted issuer comes first, and makes the rest of the chain needless.
      const trusted = authorities.filter((issuer) => signed.checkIssued(issuer));
      anchored = trusted.length > 0;
      anyOf = anchored ? trusted : above.filter((issuer) => signed.checkIssued(issuer));
    }
    if (!anchored) this.needs.splice(certain);
  }

  /** Why no handshake can succeed at this time, or null. */
  faultAt(nowMs: number): CredentialsFault | null {
    for (const { part, subject, anyOf } of this.needs) {
      if (anyOf.some((one) => validityFault(one, nowMs) === null)) continue;
      return { part, text: `${subject}${validityFault(anyOf[0]!, nowMs)}` };
    }
    return null;
  }
}

function earliest(
  file: string,
  kind: Expiry["kind"],
  certificates: readonly X509Certificate[],
): Expiry[] {
  if (certificates.length === 0) return [];
  const first = certificates.reduce((a, b) => (endOf(b) < endOf(a) ? b : a));
  const endMs = endOf(first);
  return [{ file, kind, endMs, lifetimeMs: endMs - Date.parse(first.validFrom) }];
}
