/**
 * Issues P-256 certificates with `@peculiar/x509`, which encodes them; Node's WebCrypto makes the keys and signs. They
 * have the extensions that `openssl verify -x509_strict` requires.
 *
 * The library is a development dependency and is bundled into the command. Import this module only with `import()`, so
 * that no other command loads it.
 */
// The library needs this polyfill before it loads.
import "reflect-metadata";
import { createPrivateKey, KeyObject, webcrypto } from "node:crypto";
import {
  AuthorityKeyIdentifierExtension,
  BasicConstraintsExtension,
  ExtendedKeyUsage,
  ExtendedKeyUsageExtension,
  type Extension,
  KeyUsageFlags,
  KeyUsagesExtension,
  Name,
  SubjectAlternativeNameExtension,
  SubjectKeyIdentifierExtension,
  X509Certificate,
  X509CertificateGenerator,
} from "@peculiar/x509";

/** PEM texts: one certificate and its private key. */
export interface Issued {
  readonly cert: string;
  readonly key: string;
}

export interface Subject {
  /** The common name. */
  readonly name: string;
  readonly notBefore: Date;
  readonly notAfter: Date;
}

export interface LeafSubject extends Subject {
  readonly usage: "client" | "server" | "both";
  readonly dns?: readonly string[] | undefined;
  readonly ips?: readonly string[] | undefined;
  readonly uris?: readonly string[] | undefined;
}

const algorithm = { name: "ECDSA", namedCurve: "P-256", hash: "SHA-256" } as const;

const purposes = {
  client: [ExtendedKeyUsage.clientAuth],
  server: [ExtendedKeyUsage.serverAuth],
  both: [ExtendedKeyUsage.serverAuth, ExtendedKeyUsage.clientAuth],
};

/** @param issuer - A CA with a P-256 key, or null for a self-signed CA. */
export function issueAuthority(subject: Subject, issuer: Issued | null): Promise<Issued> {
  return issue(subject, issuer, [
    new BasicConstraintsExtension(true, undefined, true),
    new KeyUsagesExtension(KeyUsageFlags.keyCertSign | KeyUsageFlags.cRLSign, true),
  ]);
}

/** @param issuer - A CA with a P-256 key. */
export function issueLeaf(subject: LeafSubject, issuer: Issued): Promise<Issued> {
  const names = [
    ...(subject.dns ?? []).map((value) => ({ type: "dns", value }) as const),
    ...(subject.ips ?? []).map((ip) => ({ type: "ip", value: inHexadecimal(ip) }) as const),
    ...(subject.uris ?? []).map((value) => ({ type: "url", value }) as const),
  ];
  return issue(subject, issuer, [
    new BasicConstraintsExtension(false, undefined, true),
    new KeyUsagesExtension(KeyUsageFlags.digitalSignature, true),
    new ExtendedKeyUsageExtension(purposes[subject.usage]),
    ...(names.length > 0 ? [new SubjectAlternativeNameExtension(names)] : []),
  ]);
}

/** The library misreads an IPv6 address that ends in dotted form, such as `::ffff:10.0.0.1`. */
function inHexadecimal(ip: string): string {
  return ip.includes(":") ? new URL(`tcp://[${ip}]`).hostname.slice(1, -1) : ip;
}

async function issue(
  { name, notBefore, notAfter }: Subject,
  issuer: Issued | null,
  extensions: readonly Extension[],
): Promise<Issued> {
  const keys = await webcrypto.subtle.generateKey(algorithm, true, ["sign", "verify"]);
  // As an object, the value is taken literally. In a string, the library would interpret `#`, `\` and quotes.
  const subject = new Name([{ CN: [{ utf8String: name }] }]);
  const identifier = await SubjectKeyIdentifierExtension.create(keys.publicKey);
  const parent = issuer === null ? null : new X509Certificate(issuer.cert);
  const parentId = parent?.getExtension(SubjectKeyIdentifierExtension)?.keyId;
  const authorityId = parent === null ? identifier.keyId : parentId;
  const certificate = await X509CertificateGenerator.create({
    subject,
    issuer: parent?.subjectName ?? subject,
    notBefore,
    notAfter,
    publicKey: keys.publicKey,
    signingKey: issuer === null ? keys.privateKey : await signingKey(issuer.key),
    signingAlgorithm: algorithm,
    extensions: [
      ...extensions,
      identifier,
      ...(authorityId === undefined ? [] : [new AuthorityKeyIdentifierExtension(authorityId)]),
    ],
  });
  return {
    cert: `${certificate.toString("pem")}\n`,
    key: KeyObject.from(keys.privateKey).export({ type: "pkcs8", format: "pem" }).toString(),
  };
}

function signingKey(pem: string): Promise<webcrypto.CryptoKey> {
  const der = createPrivateKey(pem).export({ type: "pkcs8", format: "der" });
  return webcrypto.subtle.importKey("pkcs8", der, algorithm, false, ["sign"]);
}
