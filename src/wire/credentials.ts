/**
 * Certificates and keys as every end of a TLS connection uses them: the checks before first use, and the replicas that a
 * certificate names. OpenSSL parses and verifies; this file only asks it, so that a mistake is reported at the start
 * and not in each handshake.
 */
import { createPrivateKey, type KeyObject, X509Certificate } from "node:crypto";
import { replicasMax, standbysMax } from "../core/limits.ts";

/** PEM texts. `cert` and `key` come together. */
export interface Credentials {
  /** The authorities that sign the other end's certificate. */
  readonly ca?: string | undefined;
  /** This end's certificate, followed by any intermediate ones. */
  readonly cert?: string | undefined;
  readonly key?: string | undefined;
}

export interface CredentialsFault {
  readonly part: keyof Credentials;
  /** Continues a sentence whose subject is the file or option: "holds no certificate…". */
  readonly text: string;
}

/** Of each text. The bundle of all public authorities has a quarter of it. Bytes. */
export const pemSizeMax = 1024 * 1024;

/** A replica sends this as the TLS server name when it dials another. No host can have this name. */
export const peerServerName = "peer.pacioli.invalid";

/** The DNS name that a certificate must list to act as this replica or standby. */
export function replicaName(index: number): string {
  return `pacioli-replica-${index}`;
}

const certificateBegin = "-----BEGIN CERTIFICATE-----";
const certificateEnd = "-----END CERTIFICATE-----";

/** OpenSSL sees a marker only on a line of its own. Someone may have disabled a CA by a character before it. */
function hasStrayMarker(pem: string): boolean {
  return pem.split("\n").some((line) => {
    const marker = [certificateBegin, certificateEnd].find((text) => line.includes(text));
    return marker !== undefined && line.replace(/^\uFEFF/, "").trimEnd() !== marker;
  });
}

/** The certificates of a PEM text, in order. Null if one is damaged or cut off. */
export function certificatesOf(pem: string): X509Certificate[] | null {
  if (hasStrayMarker(pem)) return null;
  try {
    return pem
      .split(certificateBegin)
      .slice(1)
      .map((rest) => {
        const end = rest.indexOf(certificateEnd);
        return new X509Certificate(`${certificateBegin}${rest.slice(0, end)}${certificateEnd}\n`);
      });
  } catch {
    return null;
  }
}

/** The first reason why these credentials cannot work at this time, or null. */
export function credentialsFault(credentials: Credentials, nowMs: number): CredentialsFault | null {
  const { ca, cert, key } = credentials;
  for (const part of ["ca", "cert", "key"] as const) {
    const text = credentials[part];
    if (text === undefined) continue;
    if (text.length > pemSizeMax) return { part, text: "is larger than 1 MiB; give a PEM file" };
    if (text.trim() === "") return { part, text: "is empty; give a PEM file" };
  }
  const authorities = ca === undefined ? undefined : someCertificates(ca);
  if (typeof authorities === "string") return { part: "ca", text: authorities };
  if (authorities?.some(isAuthority) === false) {
    const text = "holds no CA certificate; give the CA that issues the other end's certificates";
    return { part: "ca", text };
  }
  if (cert === undefined && key === undefined) return null;
  if (cert === undefined) return { part: "cert", text: "is missing; give it with its key" };
  if (key === undefined) return { part: "key", text: "is missing; give it with its certificate" };
  const chain = someCertificates(cert);
  if (typeof chain === "string") return { part: "cert", text: chain };
  const privateKey = keyOf(key);
  if (typeof privateKey === "string") return { part: "key", text: privateKey };
  if (!chain[0]!.checkPrivateKey(privateKey)) {
    return { part: "key", text: "does not belong to the certificate; give the key made with it" };
  }
  const untimely = validityFault(chain[0]!, nowMs);
  return untimely === null ? null : { part: "cert", text: untimely };
}

function someCertificates(pem: string): X509Certificate[] | string {
  if (hasStrayMarker(pem)) {
    return "has text next to a BEGIN or END marker; put each marker on a line of its own";
  }
  const certificates = certificatesOf(pem);
  if (certificates === null) return "holds a damaged certificate; copy it again";
  if (certificates.length > 0) return certificates;
  return pem.includes("PRIVATE KEY-----")
    ? "holds no certificate, but a key; check that the two are not swapped"
    : `holds no certificate; give PEM text with '${certificateBegin}'`;
}

/** The trust anchors of a CA file. An issuing CA is one without its root, whose other CAs then stay untrusted. */
export function authoritiesOf(pem: string): X509Certificate[] {
  return (certificatesOf(pem) ?? []).filter(isAuthority);
}

function isAuthority(certificate: X509Certificate): boolean {
  return certificate.ca || isRoot(certificate);
}

export function isRoot({ subject, issuer }: X509Certificate): boolean {
  return subject === issuer;
}

function keyOf(pem: string): KeyObject | string {
  if (/BEGIN ENCRYPTED PRIVATE KEY|Proc-Type: 4,ENCRYPTED/.test(pem)) {
    return "is protected by a passphrase; remove it with 'openssl pkey'";
  }
  try {
    return createPrivateKey(pem);
  } catch {
    return "holds no valid private key; give PEM text with '-----BEGIN PRIVATE KEY-----'";
  }
}

export function validityFault(certificate: X509Certificate, nowMs: number): string | null {
  const fromMs = Date.parse(certificate.validFrom);
  if (nowMs < fromMs) {
    return `is not valid before ${new Date(fromMs).toISOString()}; check this machine's clock`;
  }
  const toMs = Date.parse(certificate.validTo);
  return nowMs > toMs ? `expired at ${new Date(toMs).toISOString()}; renew it` : null;
}

/** One bit per replica index that the certificate names. Wildcards and the common name do not count. */
export function certificateReplicas(certificate: X509Certificate): number {
  let replicas = 0;
  for (let index = 0; index < replicasMax + standbysMax; index += 1) {
    const found = certificate.checkHost(replicaName(index), { subject: "never", wildcards: false });
    if (found !== undefined) replicas |= 1 << index;
  }
  return replicas;
}
