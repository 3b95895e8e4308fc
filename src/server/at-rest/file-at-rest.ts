/**
 * Access to the data file of a stopped replica. The file is locked during inspection, so no replica can start
 * on it. If the user lacks write permission and no process has locked the file, it is read without a lock.
 */
import { fstatSync, readSync } from "node:fs";
import { unreachable } from "../../core/assert.ts";
import { DataFileError, DataFileErrorCode } from "../../core/data-file-error.ts";
import { UserError } from "../../core/user-error.ts";
import { closeDataFile, type DataFile, openDataFile } from "../../io/files.ts";
import { type Completion, Errno, type FileIo, type IoBuffer } from "../../io/io.ts";
import { dataFileUser } from "../../io/locks/data-file-lock.ts";
import { superblockCopies, superblockCopySpacing } from "../../wal/data-file.ts";
import {
  type FileReader,
  inspectSuperblock,
  type SuperblockContent,
  type SuperblockSummary,
} from "../../wal/inspect.ts";

/** The unit of `stat`'s `blocks`, whatever the file system's block size. Bytes. */
const statBlockSize = 512;

export class FileAtRest implements FileReader {
  private readonly file: DataFile;

  /** @throws {DataFileError} when a process has it open, or it cannot be read. */
  constructor(path: string) {
    this.file = open(path);
  }

  get sizeBytes(): number {
    return this.file.sizeBytes;
  }

  /** For a change of the superblock under the lock. Null without write permission. */
  get writableFd(): number | null {
    return this.file.readOnly ? null : this.file.fd;
  }

  /** Bytes that the file system has allocated; for a block device, its whole size. */
  get diskBytes(): number {
    const status = fstatSync(this.file.fd);
    return status.isFile() ? status.blocks * statBlockSize : this.file.sizeBytes;
  }

  close(): void {
    closeDataFile(this.file);
  }

  read(target: Uint8Array, length: number, fileAt: number): boolean {
    let at = 0;
    while (at < length) {
      let count = 0;
      try {
        count = readSync(this.file.fd, target, at, length - at, fileAt + at);
      } catch (error) {
        // An unreadable sector is damage to report, not a reason to stop.
        if ((error as NodeJS.ErrnoException).code === "EIO") return false;
        throw error;
      }
      if (count === 0) return false;
      at += count;
    }
    return true;
  }
}

export type StoppedFile = Pick<FileAtRest, "close" | "read" | "sizeBytes" | "writableFd">;

/** @throws {UserError} when the file is too short to hold a superblock. */
export function readSuperblock(path: string, file: StoppedFile): SuperblockSummary {
  const smallest = superblockCopies * superblockCopySpacing;
  if (file.sizeBytes < smallest) {
    throw new UserError(
      `'${path}' is not a data file, or is incomplete: it has ${file.sizeBytes} bytes, but ` +
        `the superblock alone needs ${smallest}; check the path.`,
    );
  }
  return inspectSuperblock(file);
}

/** @throws {UserError} when `start` would reject the superblock. */
export function usable(summary: SuperblockSummary, path: string): SuperblockContent {
  if (summary.current !== null && summary.error === null) return summary.current;
  const places = summary.damaged.map(({ place, what }) => `${place} ${what}`).join(", ");
  const reason = (summary.error ?? places).replace(/\.$/, "");
  throw new UserError(`'${path}' cannot be opened: ${reason}; see 'pacioli inspect superblock'.`);
}

/** The I/O seam over a file at rest, for the storage layer's readers. */
export class FileIoAtRest implements FileIo {
  private readonly ended: Completion[] = [];
  private buffers = 0;

  constructor(private readonly file: FileReader) {}

  allocate(sizeBytes: number): IoBuffer {
    const memory = new ArrayBuffer(sizeBytes);
    this.buffers += 1;
    return {
      id: this.buffers,
      sizeBytes,
      bytes: new Uint8Array(memory),
      words: new Uint32Array(memory),
    };
  }

  read(
    completion: Completion,
    _file: number,
    buffer: IoBuffer,
    bufferAt: number,
    length: number,
    fileAt: number,
  ): void {
    const target = buffer.bytes.subarray(bufferAt, bufferAt + length);
    this.end(completion, this.file.read(target, length, fileAt) ? length : Errno.io);
  }

  end(completion: Completion, result: number): void {
    completion.busy = true;
    completion.result = result;
    this.ended.push(completion);
    // Completions run in a later event loop turn, never from inside the call.
    if (this.ended.length === 1) setImmediate(() => this.complete());
  }

  private complete(): void {
    for (const completion of this.ended.splice(0)) {
      completion.busy = false;
      completion.onDone(completion);
    }
  }

  write(): void {
    unreachable("inspect never writes to the file");
  }

  sync(): void {
    unreachable("inspect never writes to the file");
  }
}

function open(path: string): DataFile {
  try {
    return openDataFile(path, { directIo: false });
  } catch (error) {
    if (!(error instanceof DataFileError) || error.code !== DataFileErrorCode.permission) {
      throw error;
    }
  }
  const file = openDataFile(path, { directIo: false, readOnly: true });
  const refusal = dataFileUser(path, file.fd);
  if (refusal === null) return file;
  closeDataFile(file);
  throw refusal;
}
