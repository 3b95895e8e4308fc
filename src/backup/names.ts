/**
 * The files of a backup folder (docs/internals/backup.md). A name says what its file holds and ends with the SHA-256 of
 * the content. So a listing shows what can be restored, and a file under another's name is detected.
 *
 *   backup.json                                 the cluster, its history, and the backup's ID
 *   bases/ID_OP-TIME-DIGEST.json                a checkpoint, and the packs that hold its blocks
 *   blocks/XX/DIGEST.pack                       blocks
 *   ends/ID_OP-TIME-DIGEST.txt                  the log ended at OP, and nothing else happened until TIME
 *   ends/ID_OP-TIME-DIGEST.gap                  the same, and the replicas no longer had the next op
 *   log/DAY/ID_FIRST-LAST-TIME-SIZE-DIGEST.log  a segment: prepares FIRST to LAST, the last one at TIME
 *   notes/ID_OP-TIME-DIGEST.json                the head of the log, and what proves that a cluster continues it
 *   notes/ID_DIGEST.damaged                     the file with that digest was found damaged
 *   notes/ID_KEY.lost                           the fault with that key (catalog.ts) could not be repaired
 *
 * A backup that version 0.1.0 began has no ID, and keeps its names without one.
 *
 * A file refers only to folders that sort after its own. A tool that lists them in alphabetical order therefore gets a
 * consistent backup even while it grows.
 */
import { formatTimestamp } from "../core/format-timestamp.ts";

export const identityName = "backup.json";
export const notesName = "notes";

/** Stands for the id of a backup that has none. It sorts before all others. */
export const noBackupId = "0";

const prefix = (backupId: string): string => (backupId === noBackupId ? "" : `${backupId}_`);

export function backupIdOf({ name }: Stored): string {
  return /\/([0-9a-f]{20})_/.exec(name)?.[1] ?? noBackupId;
}

/** A position in the log. Times are nanoseconds since 1970. */
export interface Moment {
  readonly op: number;
  readonly time: bigint;
}

export interface Stored {
  /** Relative to the backup's folder, with forward slashes. */
  readonly name: string;
  readonly digest: string;
}

export type StoredMoment = Stored & Moment;

/** `op` and `time` are those of its last prepare. */
export interface SegmentName extends Stored, Moment {
  readonly first: number;
  readonly size: number;
}

/** Whether a segment has all ops of another. */
export function covers(whole: SegmentName, part: SegmentName): boolean {
  return whole.first <= part.first && part.op <= whole.op;
}

/** Oldest first, and a joined segment before its parts. */
export function segmentOrder(a: SegmentName, b: SegmentName): number {
  return a.first - b.first || b.op - a.op;
}

const opText = (op: number): string => String(op).padStart(16, "0");
const momentText = ({ op, time }: Moment): string =>
  `${opText(op)}-${String(time).padStart(19, "0")}`;

export function baseName(id: string, at: Moment, digest: string): string {
  return `bases/${prefix(id)}${momentText(at)}-${digest}.json`;
}

export function endName(id: string, at: Moment, digest: string, isGap: boolean): string {
  return `ends/${prefix(id)}${momentText(at)}-${digest}.${isGap ? "gap" : "txt"}`;
}

export function headName(id: string, at: Moment, digest: string): string {
  return `${notesName}/${prefix(id)}${momentText(at)}-${digest}.json`;
}

export type NoteKind = "damaged" | "lost";

export function noteName(id: string, kind: NoteKind, digest: string): string {
  return `${notesName}/${prefix(id)}${digest}.${kind}`;
}

export function endsInGap({ name }: Stored): boolean {
  return name.endsWith(".gap");
}

export function packName(digest: string): string {
  return `blocks/${digest.slice(0, 2)}/${digest}.pack`;
}

export function segmentName(
  id: string,
  first: number,
  last: Moment,
  size: number,
  digest: string,
): string {
  const day = formatTimestamp(last.time).slice(0, 10);
  return `log/${day}/${prefix(id)}${opText(first)}-${momentText(last)}-${size}-${digest}.log`;
}

const momentPattern =
  /^(?:bases|ends|notes)\/(?:[0-9a-f]{20}_)?([0-8]\d{15})-(\d{19})-([0-9a-f]{64})\.(?:json|txt|gap)$/;
const notePattern = /^notes\/(?:[0-9a-f]{20}_)?([0-9a-f]{64})\.(?:damaged|lost)$/;
const packPattern = /^blocks\/[0-9a-f]{2}\/([0-9a-f]{64})\.pack$/;
const segmentPattern =
  /^log\/[\d-]{10}\/(?:[0-9a-f]{20}_)?([0-8]\d{15})-([0-8]\d{15})-(\d{19})-(\d{1,9})-([0-9a-f]{64})\.log$/;

/** For a base, an end or a head. All parsers return null for any other name, such as a temporary file of rsync. */
export function parseMomentName(name: string): StoredMoment | null {
  const match = momentPattern.exec(name);
  return match && { name, op: Number(match[1]), time: BigInt(match[2]!), digest: match[3]! };
}

export function parseNoteName(name: string): Stored | null {
  const match = notePattern.exec(name);
  return match && { name, digest: match[1]! };
}

export function parsePackName(name: string): Stored | null {
  const digest = packPattern.exec(name)?.[1];
  return digest !== undefined && name === packName(digest) ? { name, digest } : null;
}

export function parseSegmentName(name: string): SegmentName | null {
  const match = segmentPattern.exec(name);
  if (match === null) return null;
  const [first, op, size] = [Number(match[1]), Number(match[2]), Number(match[4])];
  if (first < 1 || first > op) return null;
  return { name, first, op, time: BigInt(match[3]!), size, digest: match[5]! };
}

/** The ops that a new cluster logs by itself do not read the clock. Their timestamps count from 0. */
export function isBeginning({ time }: Moment): boolean {
  return time < 1_000_000_000n;
}

export function earlier(a: bigint, b: bigint): bigint {
  return a < b ? a : b;
}

/** For sentences. The first moment of a ledger has no real time. */
export function whenText(moment: Moment): string {
  return isBeginning(moment) ? "the beginning" : formatTimestamp(moment.time);
}
