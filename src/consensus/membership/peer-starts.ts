/**
 * Detects an old copy or a clone of a peer's file, which has the id of its original. Pings name the sender's start
 * (own-start.ts), and this replica remembers the latest one of each peer.
 *
 * Say that a snapshot is taken of a file in its 3rd start, at mark 40, and the original goes on to mark 90. The
 * restored snapshot begins a 4th start, as the original would after a crash. But it begins it at mark 40.
 *
 * Invariants:
 * - A file that was never copied passes `follows` against everything that it has ever sent.
 * - A new start is durable here before an acknowledgement passes (`Superblock.hasPeerFile`).
 * - A process that still pings keeps its place, if the newcomer has only displaced its connection. So a stray clone
 *   does not evict its healthy original. A restart closes the old connection first, and does not wait.
 */
import { assert } from "../../core/assert.ts";
import { tickMs } from "../../core/limits.ts";
import { u128Copy } from "../../core/u128.ts";
import type { Time } from "../../io/io.ts";
import { peerNoteAt, peerNoteLayout } from "../../wal/file-notes.ts";
import type { Superblock } from "../../wal/superblock.ts";
import { pingHeader, startLayout } from "../../wire/replica-headers.ts";
import { holdTicks, holdTicksMax } from "../timeouts.ts";

const { count, id, base, mark } = startLayout.word;

/** Whether the start at words[at] can be, or can come after, the start at known[knownAt] in the life of one file. */
export function follows(
  words: Uint32Array,
  at: number,
  known: Uint32Array,
  knownAt: number,
): boolean {
  const knownMark = known[knownAt + mark]!;
  if (isSameStart(words, at, known, knownAt)) return words[at + mark]! >= knownMark;
  return words[at + count]! > known[knownAt + count]! && words[at + base]! >= knownMark;
}

function isSameStart(words: Uint32Array, at: number, known: Uint32Array, knownAt: number): boolean {
  return words[at + count] === known[knownAt + count] && words[at + id] === known[knownAt + id];
}

export class PeerStarts {
  /** Bit r: replica r has a connection. */
  private linked = 0;
  /** Bit r: that connection has displaced one that was still open. */
  private displaced = 0;
  /** The tick and the time of each replica's last accepted ping. */
  private readonly heardTicks: Float64Array;
  private readonly heardMs: Float64Array;

  constructor(
    private readonly superblock: Superblock,
    private readonly time: Time,
    replicaCount: number,
  ) {
    this.heardTicks = new Float64Array(replicaCount).fill(-Infinity);
    this.heardMs = this.heardTicks.slice();
  }

  onConnected(replica: number): void {
    this.displaced |= this.linked & (1 << replica);
    this.linked |= 1 << replica;
  }

  onLost(replica: number): void {
    this.displaced &= ~(1 << replica);
    this.linked &= ~(1 << replica);
  }

  /** Whether the process that was accepted last may still run, and only have lost its connection to a newcomer. */
  isHeld(replica: number, ticks: number): boolean {
    if ((this.displaced & (1 << replica)) === 0) return false;
    if (ticks - this.heardTicks[replica]! > holdTicks) return false;
    return this.time.monotonicMs() - this.heardMs[replica]! <= holdTicksMax * tickMs;
  }

  /** Where `Superblock.notes` has the remembered start of a replica. */
  startAt(replica: number): number {
    return peerNoteAt(replica) + peerNoteLayout.word.start;
  }

  /** Whether the file that is remembered for this replica came from `recover`. */
  remembersReplacement(replica: number): boolean {
    const { notes, peerFileIds } = this.superblock;
    const at = peerNoteAt(replica);
    if (notes[at + peerNoteLayout.word.file] !== peerFileIds[2 * replica]) return false;
    return notes[at + peerNoteLayout.word.replacement] === 1;
  }

  /** For a ping whose file id is accepted. What was known of another file does not apply to it. */
  noteFile(replica: number, words: Uint32Array, isReplacement: boolean): void {
    const { notes } = this.superblock;
    const at = peerNoteAt(replica);
    const file = words[pingHeader.word.fileId]!;
    if (notes[at + peerNoteLayout.word.file] !== file)
      notes.fill(0, at, at + peerNoteLayout.size / 4);
    notes[at + peerNoteLayout.word.file] = file;
    notes[at + peerNoteLayout.word.replacement] = isReplacement ? 1 : 0;
  }

  admits(replica: number, ping: Uint32Array): boolean {
    return follows(ping, pingHeader.word.start, this.superblock.notes, this.startAt(replica));
  }

  /** Whether the ping is from another start than the remembered one. The first start that a file counts is not. */
  isNewcomer(replica: number, ping: Uint32Array): boolean {
    const { notes } = this.superblock;
    const at = this.startAt(replica);
    return notes[at + count] !== 0 && !isSameStart(ping, pingHeader.word.start, notes, at);
  }

  remember(replica: number, ping: Uint32Array, ticks: number): void {
    assert(replica < this.heardTicks.length, "only the starts of voting replicas are remembered");
    u128Copy(this.superblock.notes, this.startAt(replica), ping, pingHeader.word.start);
    this.heardTicks[replica] = ticks;
    this.heardMs[replica] = this.time.monotonicMs();
  }
}

assert(startLayout.size === 16, "a start is copied as four words");
