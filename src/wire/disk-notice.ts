/**
 * The notice that writes wait for disk space (docs/protocol/wire.md §7.5): a pong with `disks_full` set, which precedes
 * the ordinary pong. It describes the replica, and says nothing about any request.
 *
 * Invariant: only a ping with `rejectionsMark` gets one. That comes from our own client. TigerBeetle's clients may
 * not accept a pong with reserved bytes that are not zero.
 */
import { resealHeader } from "./build.ts";
import { pongClientHeader } from "./header.ts";

interface Pong {
  readonly bytes: Uint8Array;
  readonly words: Uint32Array;
}

export function turnIntoDiskNotice({ bytes, words }: Pong): void {
  words[pongClientHeader.word.disksFull] = 1;
  resealHeader(bytes, 0);
}

export function isDiskNotice({ words }: Pong): boolean {
  return words[pongClientHeader.word.disksFull] === 1;
}
