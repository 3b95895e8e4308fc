/**
 * The notice that names a replica's history (docs/protocol/wire.md §7.7): a pong with `names_history` set, which precedes
 * the ordinary pong. A restore ends every connection, so the name holds for all replies on this one. The reply to a
 * `register` could not carry it, because a session may outlive a restore.
 *
 * Invariant: as in disk-notice.ts, only our own client gets one.
 */
import { resealHeader } from "./build.ts";
import { pongClientHeader } from "./header.ts";

const { namesHistory, history } = pongClientHeader.word;

/** @param name - Two words. */
export function turnIntoHistoryNotice(
  { bytes, words }: { readonly bytes: Uint8Array; readonly words: Uint32Array },
  name: ArrayLike<number>,
): void {
  words[namesHistory] = 1;
  words.set(name, history);
  resealHeader(bytes, 0);
}

/** Undefined for any other pong. */
export function historyNameIn(pong: Uint32Array): string | undefined {
  return pong[namesHistory] === 1 ? `${pong[history]} ${pong[history + 1]}` : undefined;
}
