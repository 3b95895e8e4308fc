/** The addon's TLS sessions over the OpenSSL inside Node.js (native/tls/session.h has their contracts). */

declare const context: unique symbol;

/** Certificates, key and protocol settings. Freed when it is collected; its sessions may outlive it. */
export interface NativeTlsContext {
  readonly [context]: true;
}

/** The parts of the number that calls on a session return. */
export const TlsOutcome = { stateMask: 3, plaintextBit: 4, outputBit: 8, countShift: 4 } as const;

/** Each range has at most 4 MiB. */
type Transfer = (
  session: number,
  source: Uint8Array,
  sourceAt: number,
  length: number,
  target: Uint8Array,
  targetAt: number,
  room: number,
) => number;

export interface TlsFunctions {
  /** All in DER; `key` is empty if `chain` is. Returns OpenSSL's reason on failure. */
  context(
    authorities: readonly Uint8Array[],
    chain: readonly Uint8Array[],
    key: Uint8Array,
    cipherSuites: string,
    keepBuffers: boolean,
  ): NativeTlsContext | string;
  /** Returns the session, or −1. */
  open(context: NativeTlsContext, client: boolean, serverName: string): number;
  readonly decrypt: Transfer;
  readonly encrypt: Transfer;
  updateKeys(session: number): number;
  shutDown(session: number): number;
  reason(session: number): string;
  certificate(session: number): Uint8Array | null;
  close(session: number): void;
}
