/** Why a TLS connection was refused or closed, as clauses about the peer. None contains text from the peer. */

export const Reason = {
  notTls: "it does not use TLS",
  closed: "it closed the connection during the handshake",
  closedAtOnce: "it closed the connection without answering; perhaps it does not use TLS",
  slow: "it did not finish the handshake in time",
  large: "its handshake is too large",
  crowded: "too many handshakes were under way",
  noReplicas: "this server has no credentials for connections between replicas",
  noCertificate: "it sent no certificate",
  flood: "it sent too many key updates or empty records",
} as const;

/** By OpenSSL's texts, which both engines report. An alert is the peer's verdict on this side. */
const clauses: readonly (readonly [RegExp, string])[] = [
  [/alert (unknown ca|decrypt error)/, "it does not trust the CA of our certificate"],
  [/alert certificate expired/, "it says that our certificate has expired"],
  [/alert certificate required/, "it requires a certificate"],
  [/alert (bad|unsupported) certificate|alert certificate/, "it does not accept our certificate"],
  [/unrecognized name/, "it takes no connections between replicas"],
  [/alert protocol version|unsupported protocol|version too low/, "it does not support TLS 1.3"],
  [
    /no shared (cipher|groups)|no suitable key share|alert handshake failure/,
    "it has no cipher in common with us",
  ],
  [/certificate has expired/, "its certificate has expired"],
  [/certificate is not yet valid/, "its certificate is not yet valid"],
  [
    /issuer certificate|first certificate|self.signed|certificate signature failure/,
    "its certificate is not from a trusted CA",
  ],
  [/certificate purpose/, "its certificate is not meant for this side of a connection"],
  [/too weak/, "its certificate has a weak key or signature"],
  [/did not return a certificate/, Reason.noCertificate],
  [/bad record mac|decryption failed/, "data was changed on the way"],
  [/excessive message size/, Reason.large],
];

export function reasonOf(failure: string): string {
  return clauses.find(([text]) => text.test(failure))?.[1] ?? `OpenSSL reports '${failure}'`;
}
