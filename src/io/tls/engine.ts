/**
 * A TLS implementation without I/O and without limits: it turns ciphertext into plaintext and back. There are two, and
 * both are the OpenSSL inside Node.js: native-engine.ts and node-engine.ts.
 *
 * Every engine speaks only TLS 1.3, never resumes a session, and requires keys of at least 112 bits of security. It
 * verifies the peer's chain, dates and purpose against the context's CA only. Names are checked above it.
 */
import type { X509Certificate } from "node:crypto";
import type { Credentials } from "../../wire/credentials.ts";

/** `ended`: the peer sent close_notify, and this side may still send. */
export const SessionState = { handshake: 0, open: 1, ended: 2, failed: 3 } as const;

export const noBytes = new Uint8Array(0);

/** One end of a connection. It keeps no reference to the arrays of a call. */
export interface TlsSession {
  readonly state: number;
  /** OpenSSL's text for the failure. It contains nothing from the peer. */
  readonly failure: string;
  /** `decrypt` has more to give without new ciphertext. */
  readonly hasPlaintext: boolean;
  /** `encrypt` has more to give without new plaintext. */
  readonly hasOutput: boolean;
  /** It is still working on earlier ciphertext, and takes no more until it wakes. */
  readonly decrypting: boolean;
  /** The same for plaintext. */
  readonly encrypting: boolean;
  /**
   * Takes all of the ciphertext, which lies within one record and is empty while `hasPlaintext`. Advances the
   * handshake, or returns the number of plaintext bytes written. `room` is 0 only during the handshake.
   */
  decrypt(
    source: Uint8Array,
    sourceAt: number,
    length: number,
    target: Uint8Array,
    targetAt: number,
    room: number,
  ): number;
  /** Takes all of the plaintext, which may be empty. Returns the number of ciphertext bytes written. */
  encrypt(
    source: Uint8Array,
    sourceAt: number,
    length: number,
    target: Uint8Array,
    targetAt: number,
    room: number,
  ): number;
  /** Makes both ends change their keys, if the engine can. */
  updateKeys(): void;
  /** Adds close_notify to the output, if the engine can do so at once. */
  shutDown(): void;
  /** After the handshake: the verified certificate, or null if none was required. */
  peerCertificate(): X509Certificate | null;
  /** Afterwards the session counts as failed, has nothing to give, and never wakes. May be called again. */
  free(): void;
}

export interface TlsContext {
  /** Clients need a certificate. */
  readonly verifiesClients: boolean;
  /**
   * @param serverName - Null for a server. A client sends it, unless it is empty.
   * @param onWake - The session has changed outside of a call. The callback must not call it.
   */
  open(serverName: string | null, onWake: () => void): TlsSession;
}

export interface TlsEngine {
  /** For the log. */
  readonly name: string;
  /**
   * @param few - It is for a few busy connections, so speed matters more than their memory.
   * @throws {Error} with OpenSSL's reason if it does not accept the credentials.
   */
  context(credentials: Credentials, few: boolean): TlsContext;
}
