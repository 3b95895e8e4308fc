/** What peers can make the TLS layer spend. handshakes.ts explains how the limits work together. */

export interface TlsLimits {
  /** Accepted connections whose first message has not been answered. They hold no TLS state. */
  readonly waitingMax: number;
  /** Accepted connections in the rest of their handshake. */
  readonly startedMax: number;
  /** For a whole handshake. Milliseconds. */
  readonly handshakeMs: number;
  /** Both ends change their keys after this much ciphertext. RFC 8446 section 5.5 allows 362 GiB for AES-GCM. Bytes. */
  readonly keyBytesMax: number;
}

/** Tests use smaller ones. */
export const tlsLimits: TlsLimits = {
  waitingMax: 1024,
  startedMax: 512,
  handshakeMs: 10_000,
  keyBytesMax: 64 * 1024 ** 3,
};

/** Descriptors that handshakes may hold besides the owner's sockets. */
export const handshakesMax = tlsLimits.waitingMax + tlsLimits.startedMax;

/** Received in one handshake. Bytes. */
export const handshakeBytesMax = 64 * 1024;
/** Of a ClientHello. OpenSSL reserves the announced size; post-quantum key shares need 2 KiB. Bytes. */
export const helloSizeMax = 16 * 1024;

/** Deadlines are counted in sweeps, so a stall of this process is not blamed on its peers. Milliseconds. */
export const sweepMs = 250;
/** A refused peer has this long to read the alert and close. Closing first could reset the connection. Sweeps. */
export const lingerSweeps = 4;

/** Finished handshakes that wait for the owner's `accept`. Beyond this, new connections stay in the kernel. */
export const readyMax = 64;

/** Records without data, such as key updates, that a peer may send in a row. */
export const emptyRecordsMax = 64;
/** It earns another one with this much data. Bytes. */
export const emptyRecordPrice = 4096;
/** Answers to key updates that may wait for a peer that does not read. Each has 27 bytes. */
export const answersQueuedMax = 512;
