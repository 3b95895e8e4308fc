/**
 * The unencrypted outside of TLS records (RFC 8446 section 5.1): a type, a version and a length. It is read only to find
 * where records end and to choose credentials. OpenSSL validates the same bytes again.
 */
import { peerServerName } from "../../wire/credentials.ts";
import { helloSizeMax } from "./limits.ts";

const headerSize = 5;
/** Bytes. */
export const recordPlaintextMax = 16 * 1024;
/** What our engines add to a record: its header, its inner type and its tag. Bytes. */
export const recordOverhead = headerSize + 1 + 16;

const RecordType = { alert: 21, handshake: 22 } as const;
const versionMajor = 3;
const clientHello = 1;

export const Alert = { protocolVersion: 70, unrecognizedName: 112 } as const;

/** A fatal alert, for a peer that is refused before it has a session. */
export function alertRecord(description: number): Uint8Array {
  return Uint8Array.of(RecordType.alert, versionMajor, 3, 0, 2, 2, description);
}

/** The server_name extension that replicas send: type, size, list size, name type, name size, name. */
const { length: nameSize } = peerServerName;
const peerExtension = Buffer.concat([
  Uint8Array.of(0, 0, 0, nameSize + 5, 0, nameSize + 3, 0, 0, nameSize),
  Buffer.from(peerServerName, "latin1"),
]);

/**
 * Judges the first bytes from a client. The name is searched for, not parsed: a client may ask for either channel
 * anyway, and must then satisfy that channel's CA.
 */
export function judgeHello(
  bytes: Uint8Array,
): "incomplete" | "notTls" | "large" | "clients" | "replicas" {
  const view = Buffer.from(bytes.buffer, bytes.byteOffset, bytes.length);
  const differs = (at: number, value: number): boolean => (view[at] ?? value) !== value;
  if (differs(0, RecordType.handshake) || differs(1, versionMajor)) return "notTls";
  if (differs(headerSize, clientHello)) return "notTls";
  if (view.length < headerSize) return "incomplete";
  const size = view.readUInt16BE(3);
  // The record must show the size of its message.
  if (size < 4 || size > recordPlaintextMax) return "notTls";
  if (view.length < headerSize + size) return "incomplete";
  if (view.readUIntBE(headerSize + 1, 3) > helloSizeMax) return "large";
  return view.subarray(0, headerSize + size).includes(peerExtension) ? "replicas" : "clients";
}

/** Whether a server's answer can begin with these bytes. */
export function beginsTlsAnswer(bytes: Uint8Array): boolean {
  const [type, major = versionMajor] = bytes;
  return (type === RecordType.handshake || type === RecordType.alert) && major === versionMajor;
}

/** Follows the record boundaries of a stream. */
export class RecordCursor {
  private headerRead = 0;
  /** Bytes of the record's body that are still to come. */
  private left = 0;

  get betweenRecords(): boolean {
    return this.headerRead === 0;
  }

  /** Moves over bytes[from…end), but not beyond the current record. Returns where it stopped. */
  advance(bytes: Uint8Array, from: number, end: number): number {
    let at = from;
    for (; this.headerRead < headerSize; this.headerRead += 1, at += 1) {
      if (at === end) return at;
      if (this.headerRead >= 3) this.left = this.left * 256 + bytes[at]!;
    }
    const count = Math.min(this.left, end - at);
    this.left -= count;
    if (this.left === 0) this.headerRead = 0;
    return at + count;
  }
}
