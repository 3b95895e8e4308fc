/**
 * What a backup remembers from one run to the next, besides the data (names.ts lists the kinds).
 *
 * Invariant: no restore needs a note, and no note makes anything restorable. Losing one costs only work.
 */
import { join } from "node:path";
import { levelLatest } from "../core/format-level.ts";
import { codeOf } from "../native/system/file-errors.ts";
import { lastRowsWords } from "../wire/backup-message.ts";
import { BackupError } from "./backup-error.ts";
import type { Folder } from "./host.ts";
import { type Backup, parseJson } from "./identity.ts";
import { type LastRows, readLastRows } from "./last-rows.ts";
import {
  headName,
  type NoteKind,
  noteName,
  notesName,
  type Stored,
  type StoredMoment,
} from "./names.ts";
import type { Position } from "./prepares.ts";
import {
  hexBytes,
  hexOf,
  makeFolder,
  readStored,
  storeText,
  syncFolder,
  writing,
} from "./stored-files.ts";

/** A committed op of the ledger, and its last rows after that op. */
export interface Witness {
  readonly op: number;
  readonly checksum: Uint32Array;
  readonly rows: LastRows;
}

/** The last op of a backup's log, and what it takes to continue after a gap. */
export interface Head extends Position {
  /** It is of this op or a later one. Null if no replica has sent one, as in a folder of 0.1.0. */
  readonly witness: Witness | null;
  /** A cluster has contradicted this log, so only the next op of its hash chain may continue it. */
  readonly isRefused: boolean;
}

export function storeHead({ folder, identity }: Backup, head: Head): Promise<Stored> {
  const { op, isRefused, witness } = head;
  const content = {
    op,
    checksum: hexOf(head.checksum),
    isRefused,
    writerLevel: levelLatest.number,
    witness: witness && {
      op: witness.op,
      checksum: hexOf(witness.checksum),
      rows: rowsText(witness.rows),
    },
  };
  const text = `${JSON.stringify(content)}\n`;
  return storeText(folder, text, (digest) => headName(identity.backupId, head, digest));
}

function rowsText({ transfers, accounts, books }: LastRows): string {
  const values = [transfers, accounts, books].flatMap(({ count, time }) => [BigInt(count), time]);
  return hexOf(new Uint8Array(BigUint64Array.from(values).buffer));
}

async function readFields(folder: Folder, head: Stored): Promise<Record<string, unknown>> {
  return Object(parseJson((await readStored(folder, head, 4096)).bytes));
}

/** Releases before 0.6.0 noted no level. The last of them read up to this one. */
export const unnotedWriterLevel = 7;

/**
 * The highest format level of the release that wrote this head.
 * @throws {BackupError}
 */
export async function readWriterLevel(folder: Folder, head: Stored): Promise<number> {
  const { writerLevel } = await readFields(folder, head);
  return typeof writerLevel === "number" ? writerLevel : unnotedWriterLevel;
}

/** Null if it is damaged. */
export async function readHead(folder: Folder, file: StoredMoment): Promise<Head | null> {
  let fields: Record<string, unknown>;
  try {
    fields = await readFields(folder, file);
  } catch (error) {
    if (error instanceof BackupError && error.damaged !== null) return null;
    throw error;
  }
  const checksum = hexWords(fields["checksum"], 4);
  if (checksum === null || fields["op"] !== file.op) return null;
  const witness = parseWitness(Object(fields["witness"]));
  return {
    op: file.op,
    time: file.time,
    checksum,
    witness,
    isRefused: fields["isRefused"] === true,
  };
}

function parseWitness(fields: Record<string, unknown>): Witness | null {
  const { op } = fields;
  const checksum = hexWords(fields["checksum"], 4);
  const rows = hexWords(fields["rows"], lastRowsWords);
  if (typeof op !== "number" || !Number.isSafeInteger(op) || checksum === null || rows === null)
    return null;
  return { op, checksum, rows: readLastRows(rows, 0) };
}

function hexWords(value: unknown, count: number): Uint32Array | null {
  const bytes = hexBytes(value, 4 * count);
  return bytes && new Uint32Array(Uint8Array.from(bytes).buffer);
}

/** Such a note is an empty file. */
export async function storeNote(backup: Backup, kind: NoteKind, digest: string): Promise<void> {
  await writing(backup.folder.path, () => makeFolder(backup.folder, notesName));
  await createNote(backup, kind, digest);
}

function createNote({ folder, identity }: Backup, kind: NoteKind, digest: string): Promise<void> {
  const path = join(folder.path, noteName(identity.backupId, kind, digest));
  return writing(path, async () => {
    try {
      await (await folder.host.files.open(path, "create")).close();
    } catch (error) {
      if (codeOf(error) !== "EEXIST") throw error;
    }
    await syncFolder(folder, notesName);
  });
}

/**
 * For a reader, which has no lock and may be another user: reports a damaged file to the backup, if the folder can be
 * written. It creates no folder, because the backup might not be allowed to use that.
 */
export async function noteDamage(backup: Backup, { damaged }: BackupError): Promise<void> {
  if (damaged !== null) await createNote(backup, "damaged", damaged).catch(() => {});
}
