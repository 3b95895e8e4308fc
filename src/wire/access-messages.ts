/**
 * The two messages of access control (docs/protocol/wire.md §10). `hello` is a client's first message, and may
 * carry a token. `rejection` tells it why a request or the connection is not allowed.
 *
 * Both use retired command numbers, which a server without access control drops. Neither enters the log.
 */
import { assert } from "../core/assert.ts";
import { defineLayout } from "../core/layout.ts";
import { headerSize } from "../core/limits.ts";
import { u128Copy } from "../core/u128.ts";
import { subBatchesMax } from "../protocol/multi-batch.ts";
import { beginHeader, sealHeader } from "./build.ts";
import { frameRuleHolds, zeroWords } from "./frame-rule.ts";
import { frame, pingClientHeader } from "./header.ts";

export const AccessCommand = { hello: 22, rejection: 23 } as const;

/** Bytes. A token is printable ASCII without spaces. */
export const tokenSizeMax = 1024;
/** Bytes of UTF-8. */
export const rejectionTextMax = 1024;

/** The body is the token, or empty. */
export const helloHeader = defineLayout(
  "hello",
  128,
  [
    ["flags", 4],
    // 1: only a token of the access file may identify this connection. It is no flag, because a server ignores
    // flags that it does not know.
    ["tokenOnly", 4],
    ["reserved", 120],
  ],
  128,
);

/** The client understands `rejection`. Any other client is evicted instead. */
export const helloTakesRejections = 1;

/**
 * A ping with this in both words of its timestamp says the same. Without TLS a client sends no `hello`, because it
 * cannot know whether the server has access control. A clock of nanoseconds needs 584 years to get here.
 */
export const rejectionsMark = 0xffff_ffff;

export function pingTakesRejections({ words }: Bytes): boolean {
  const at = pingClientHeader.word.pingTimestampMonotonic;
  return words[at] === rejectionsMark && words[at + 1] === rejectionsMark;
}

/** The body is the text, then one bit per sub-batch of the request, lowest bit first: set if it is not allowed. */
export const rejectionHeader = defineLayout(
  "rejection",
  128,
  [
    /** Zero if the connection is rejected. */
    ["requestChecksum", 16],
    ["code", 4],
    ["textSize", 4],
    ["reserved", 104],
  ],
  128,
);

export const RejectionCode = {
  /** The connection has no identity here, or may not stay. The server ignores it from now on, and soon closes it. */
  connection: 1,
  /** The identity lacks a right. This copy of the request is not executed, so its number stays unused. */
  request: 2,
} as const;

export const rejectionSizeMax = headerSize + rejectionTextMax + Math.ceil(subBatchesMax / 8);

interface Bytes {
  readonly bytes: Uint8Array;
  readonly words: Uint32Array;
}

/** Why this text cannot be a token, as a clause; null if it can. Never repeats the token. */
export function tokenFault(token: string): string | null {
  if (token === "") return "it is empty";
  if (token.length > tokenSizeMax) return `it is longer than ${tokenSizeMax} characters`;
  return /^[!-~]+$/.test(token) ? null : "it has a space, or a character that is not ASCII";
}

/** @param token - Valid, or "" for none. @returns The message's size. */
export function writeHello(
  { bytes, words }: Bytes,
  cluster: Uint32Array,
  flags: number,
  token: string,
  tokenOnly = false,
): number {
  assert(token === "" || tokenFault(token) === null, "the token was checked");
  for (let at = 0; at < token.length; at += 1) bytes[headerSize + at] = token.charCodeAt(at);
  beginHeader(bytes, words, 0, AccessCommand.hello, cluster, token.length);
  words[helloHeader.word.flags] = flags;
  words[helloHeader.word.tokenOnly] = Number(tokenOnly);
  sealHeader(bytes, words, 0);
  return headerSize + token.length;
}

/** For a message with valid checksums. Unknown flags are ignored. */
export function helloRuleHolds({ words }: Bytes): boolean {
  if (words[frame.word.size]! > headerSize + tokenSizeMax) return false;
  if (words[helloHeader.word.tokenOnly]! > 1) return false;
  return frameRuleHolds(words, 0) && zeroWords(words, helloHeader.word.reserved, 30);
}

export interface Rejection {
  /** A `RejectionCode`. */
  readonly code: number;
  /** A clause for people. Untrusted when received. */
  readonly text: string;
  /** Four words. */
  readonly requestChecksum: Uint32Array;
  /** One bit per sub-batch; empty for a rejected connection. */
  readonly subBatches: Uint8Array;
}

/** The target holds `rejectionSizeMax` bytes. A longer text is cut. */
export function writeRejection(
  { bytes, words }: Bytes,
  cluster: Uint32Array,
  { code, text, requestChecksum, subBatches }: Rejection,
): void {
  const room = bytes.subarray(headerSize, headerSize + rejectionTextMax);
  const { written } = new TextEncoder().encodeInto(text, room);
  bytes.set(subBatches, headerSize + written);
  beginHeader(bytes, words, 0, AccessCommand.rejection, cluster, written + subBatches.length);
  u128Copy(words, rejectionHeader.word.requestChecksum, requestChecksum, 0);
  words[rejectionHeader.word.code] = code;
  words[rejectionHeader.word.textSize] = written;
  sealHeader(bytes, words, 0);
}

/** Copies a rejection out of a message with valid checksums. Null if it is malformed. */
export function readRejection({ bytes, words }: Bytes): Rejection | null {
  const size = words[frame.word.size]!;
  const code = words[rejectionHeader.word.code]!;
  const textEnd = headerSize + words[rejectionHeader.word.textSize]!;
  if (code !== RejectionCode.connection && code !== RejectionCode.request) return null;
  if (size > rejectionSizeMax || textEnd > Math.min(size, headerSize + rejectionTextMax)) {
    return null;
  }
  if (!frameRuleHolds(words, 0)) return null;
  const { requestChecksum } = rejectionHeader.word;
  return {
    code,
    text: new TextDecoder().decode(bytes.subarray(headerSize, textEnd)),
    requestChecksum: words.slice(requestChecksum, requestChecksum + 4),
    subBatches: Uint8Array.from(bytes.subarray(textEnd, size)),
  };
}

export function isRejected({ subBatches }: Rejection, subBatch: number): boolean {
  return (((subBatches[subBatch >>> 3] ?? 0) >>> (subBatch & 7)) & 1) === 1;
}
