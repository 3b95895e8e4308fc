/** Steps on a data file that no replica has open. This process holds its lock. */
import type { DataFileError } from "../core/data-file-error.ts";
import type { FileHandle, FileIo } from "../io/io.ts";
import { ownRelease } from "../protocol/release.ts";
import { type AdoptedLog, type AdoptOptions, adoptCopy } from "../server/adopt-copy.ts";
import type { FormatOptions } from "../wal/data-file.ts";
import { formatDataFile, type OnFormatting } from "../wal/format.ts";
import { Superblock } from "../wal/superblock.ts";
import { Steps } from "./steps.ts";

export class OfflineFile extends Steps {
  readonly release = ownRelease;

  /** @param path - For messages. */
  constructor(
    path: string,
    readonly io: FileIo,
    readonly file: FileHandle,
  ) {
    super(path);
  }

  /** The file gets its id when it is adopted. @throws {DataFileError} */
  async format(options: FormatOptions, onProgress: OnFormatting): Promise<void> {
    const { io, file, release } = this;
    const failure = await this.wait<DataFileError | null>((done) =>
      formatDataFile(io, file, options, release, done, false, undefined, onProgress),
    );
    if (failure !== null) throw failure;
  }

  /** Also of a retired file. @throws {DataFileError | BackupError} */
  async openSuperblock(): Promise<Superblock> {
    const { io, file, release, fail } = this;
    const superblock = new Superblock({ io, file, release, onFatal: fail, opensRetired: true });
    const unreadable = await this.wait<DataFileError | null>((done) => superblock.open(done));
    if (unreadable !== null) throw unreadable;
    return superblock;
  }

  /** One superblock update. @throws {DataFileError | BackupError} */
  async rewrite(change: (words: Uint32Array) => void): Promise<void> {
    const superblock = await this.openSuperblock();
    await this.wait<void>((done) => superblock.rewrite(change, done));
  }

  /** See `adoptCopy`. @throws {BackupError} unless the log reaches `op`. */
  adopt(op: number, options: AdoptOptions): Promise<AdoptedLog> {
    const { io, file, release } = this;
    return this.wait((done) =>
      adoptCopy({ ...options, io, file, release, opMax: op }, (error, log) => {
        if (log?.op === op) done(log);
        else this.fail(error ?? "it does not hold what was written to it; check its disk.");
      }),
    );
  }
}
