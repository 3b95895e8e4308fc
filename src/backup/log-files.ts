/**
 * The log of a backup: segments of consecutive prepares, exactly as the replicas journal them, and the ends that say how
 * far it went. An end reveals lost segments, and lets an idle cluster's backup stay current.
 *
 * Invariant: an end is written only after the segments that lead up to it.
 */

import { dirname, join } from "node:path";
import { assert } from "../core/assert.ts";
import { messageSizeMax } from "../core/limits.ts";
import type { Memory } from "../wal/headers.ts";
import { BackupError, damagedFile } from "./backup-error.ts";
import type { Folder } from "./host.ts";
import type { Backup } from "./identity.ts";
import {
  backupIdOf,
  covers,
  endName,
  type Moment,
  parseSegmentName,
  type SegmentName,
  type StoredMoment,
  segmentName,
  segmentOrder,
} from "./names.ts";
import { follows, InvalidPrepare, type Position, PrepareSplitter, positionOf } from "./prepares.ts";
import { hexOf, listStored, NewFile, readStored, sha256, storeText } from "./stored-files.ts";

/** A segment is closed once it has this size, which the last answer may exceed. Bytes. */
const segmentBytes = 64 * 2 ** 20;
const segmentSizeMax = segmentBytes + 2 * messageSizeMax;

export class SegmentWriter {
  private file: NewFile | null = null;
  private first = 0;
  private last: Moment | null = null;

  constructor(private readonly backup: Backup) {}

  get isFull(): boolean {
    return this.file !== null && this.file.size >= segmentBytes;
  }

  /** @param prepares - Whole and verified, from op `first` to `last`. */
  async append(prepares: Uint8Array, first: number, last: Moment): Promise<void> {
    assert(this.last === null || first === this.last.op + 1, "a segment has no gap");
    if (this.file === null) {
      this.file = await NewFile.create(this.backup.folder);
      this.first = first;
    }
    await this.file.append(prepares);
    this.last = last;
  }

  async close(): Promise<void> {
    const { file, first, last } = this;
    if (file === null || last === null) return;
    await file.publish((digest) =>
      segmentName(this.backup.identity.backupId, first, last, file.size, digest),
    );
    this.file = null;
    this.last = null;
  }

  async discard(): Promise<void> {
    await this.file?.discard();
  }
}

/** The content of an end binds its time to one prepare, and thereby to one log. */
function endText({ op, checksum }: Position, time: bigint): string {
  return `op ${op} with checksum ${hexOf(checksum)} was the last until ${time}\n`;
}

export async function storeEnd(
  { folder, identity }: Backup,
  last: Position,
  time: bigint,
  isGap: boolean,
): Promise<StoredMoment> {
  const at = { op: last.op, time };
  const stored = await storeText(folder, endText(last, time), (digest) =>
    endName(identity.backupId, at, digest, isGap),
  );
  return { ...at, ...stored };
}

/**
 * The digest in the name is enough, so it does not matter if a running backup has replaced the file meanwhile.
 * @throws {BackupError} unless the end was written for this prepare.
 */
export function checkEnd(folder: Folder, end: StoredMoment, last: Position): void {
  if (sha256(Buffer.from(endText(last, end.time))).toString("hex") === end.digest) return;
  throw damagedFile(join(folder.path, end.name), "was renamed, or is from another backup");
}

interface SegmentContent
  extends Iterable<{ readonly prepare: Memory; readonly position: Position }> {
  readonly file: SegmentName;
  readonly bytes: Uint8Array;
}

/**
 * Reads a segment and checks it against its name. Each prepare is valid until the next one is asked for. The checks of
 * the segment's end run after the last prepare, so a caller must not stop early.
 * @throws {BackupError}
 */
export async function readSegment(
  folder: Folder,
  cluster: Uint32Array,
  segment: SegmentName,
): Promise<SegmentContent> {
  const { bytes } = await readStored(folder, segment, segmentSizeMax);
  const path = join(folder.path, segment.name);
  const prepares = () => preparesOf(path, new PrepareSplitter(cluster), segment, bytes);
  return { file: segment, bytes, [Symbol.iterator]: prepares };
}

/**
 * For a reader beside a running backup: if the segment is gone, reads the one that it was joined into (join.ts).
 * @throws {BackupError}
 */
export async function readSegmentOrJoined(
  folder: Folder,
  cluster: Uint32Array,
  segment: SegmentName,
): Promise<SegmentContent> {
  try {
    return await readSegment(folder, cluster, segment);
  } catch (error) {
    if (!(error instanceof BackupError && error.isMissing)) throw error;
    // Each further attempt needs a larger file, so they end.
    const [joined] = (await listStored(folder, dirname(segment.name), 1))
      .flatMap((name) => parseSegmentName(name) ?? [])
      .filter((file) => covers(file, segment) && file.size > segment.size)
      .filter((file) => backupIdOf(file) === backupIdOf(segment))
      .sort(segmentOrder);
    if (joined === undefined) throw error;
    return readSegmentOrJoined(folder, cluster, joined);
  }
}

/** @throws {BackupError} unless this prepare of the segment continues the hash chain. */
export function checkFollows(
  folder: Folder,
  segment: SegmentName,
  prepare: Memory,
  last: Position,
): void {
  if (follows(prepare.words, last)) return;
  const what = `does not continue op ${last.op}: it or the file before it is from another backup`;
  throw damagedFile(join(folder.path, segment.name), what);
}

function* preparesOf(
  path: string,
  splitter: PrepareSplitter,
  segment: SegmentName,
  bytes: Uint8Array,
) {
  let last: Position | null = null;
  try {
    for (const prepare of splitter.split(bytes)) {
      if (last !== null && !follows(prepare.words, last)) throw new InvalidPrepare();
      const position = positionOf(prepare.words);
      if (last === null && position.op !== segment.first) throw damagedFile(path, "was renamed");
      last = position;
      yield { prepare, position };
    }
    if (splitter.filled > 0) throw new InvalidPrepare();
  } catch (error) {
    if (!(error instanceof InvalidPrepare)) throw error;
    throw damagedFile(path, "does not hold the log of this cluster");
  }
  if (last?.op !== segment.op || last.time !== segment.time) throw damagedFile(path, "was renamed");
}

/**
 * Reads the log after `start` from segments that cover it without a gap, and checks the hash chain across them.
 * @param visit - Sees each prepare. It may return a promise to wait for.
 * @returns The position of the last prepare.
 */
export async function walkLog(
  folder: Folder,
  cluster: Uint32Array,
  segments: readonly SegmentName[],
  start: Position,
  visit: (prepare: Memory, position: Position) => Promise<void> | undefined,
): Promise<Position> {
  // A segment that was joined meanwhile may go further than the caller knows.
  const opMax = segments.at(-1)?.op ?? start.op;
  let last = start;
  for (const segment of segments) {
    if (segment.op <= last.op) continue;
    const content = await readSegmentOrJoined(folder, cluster, segment);
    for (const { prepare, position } of content) {
      if (position.op <= last.op || position.op > opMax) continue;
      checkFollows(folder, content.file, prepare, last);
      last = position;
      const waiting = visit(prepare, position);
      if (waiting !== undefined) await waiting;
    }
  }
  return last;
}
