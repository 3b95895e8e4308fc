/**
 * The part of the superblock by which replicas notice copied and replaced files: this file's latest start, the latest
 * start of each peer, the newest op known to be committed, and a refusal. consensus/membership/own-start.ts,
 * peer-starts.ts and consensus/log/commit-anchor.ts have the rules.
 *
 * Invariants:
 * - Notes count only for the file id under which they were written. So a file that any release makes of another, as
 *   `restore` does, begins without notes.
 * - Notes differ between replicas, and are no part of a checkpoint.
 */
import { defineLayout } from "../core/layout.ts";
import { replicasMax, viewStartsMax } from "../core/limits.ts";
import { startLayout, viewStartLayout } from "../wire/replica-headers.ts";

export const peerNoteLayout = defineLayout("PeerNote", 8 + startLayout.size, [
  /** The low word of the id of the file that this note is about. */
  ["file", 4],
  /** 1: `recover` made that file. */
  ["replacement", 4],
  ["start", startLayout.size],
]);

export const notesLayout = defineLayout(
  "FileNotes",
  40 + startLayout.size + viewStartsMax * viewStartLayout.size + replicasMax * peerNoteLayout.size,
  [
    /** The id of the file that wrote the notes. */
    ["owner", 8],
    /** A `Refusal`. */
    ["refusal", 4],
    /** An op that is known to be committed, the view that prepared it, and its checksum. Op 0: none. */
    ["anchorView", 4],
    ["anchorOp", 8],
    ["anchorChecksum", 16],
    ["start", startLayout.size],
    /** The first op that was executed here of each of the latest views, newest first. */
    ["viewStarts", viewStartsMax * viewStartLayout.size],
    ["peers", replicasMax * peerNoteLayout.size],
  ],
);

export const notesWords = notesLayout.size / 4;

/** The index of the first word of the note about a replica. */
export function peerNoteAt(replica: number): number {
  return notesLayout.word.peers + replica * (peerNoteLayout.size / 4);
}

/** Copies the notes at words[at] into `target`, or zeros if they belong to another id than that at words[fileIdAt]. */
export function readNotes(
  target: Uint32Array,
  words: Uint32Array,
  at: number,
  fileIdAt: number,
): void {
  const owner = at + notesLayout.word.owner;
  const isOwn = words[owner] === words[fileIdAt] && words[owner + 1] === words[fileIdAt + 1];
  if (isOwn) target.set(words.subarray(at, at + notesWords));
  else target.fill(0);
}
