/** The names by which an access file can know a client's certificate. */
import type { X509Certificate } from "node:crypto";

/** The common names, then the DNS names and URIs. Untrusted text. */
export function certificateNames(certificate: X509Certificate): string[] {
  const common: unknown = certificate.toLegacyObject().subject?.CN;
  const names = [common].flat().filter((name): name is string => typeof name === "string");
  // Node.js writes a value that could be mistaken for two as a JSON string, with its commas escaped.
  for (const entry of certificate.subjectAltName?.split(", ") ?? []) {
    const value = /^(?:DNS|URI):(.*)$/s.exec(entry)?.[1];
    if (value !== undefined) names.push(value.startsWith('"') ? JSON.parse(value) : value);
  }
  return [...new Set(names)].filter((name) => name !== "");
}
