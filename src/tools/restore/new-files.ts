/**
 * Creates the data files of a restore:
 *
 *   one draft, from a backup or a file ▶ a copy for each other replica ▶ index and file ids ▶ read back ▶ their names
 *
 * Invariants:
 * - No file gets its name before all are complete, durable and verified (check-draft.ts). None replaces a file. A
 *   failure leaves nothing behind.
 * - Files that are created together know each other's ids from the start, so they reject every other file.
 */

import {
  constants,
  existsSync,
  fchmodSync,
  fstatSync,
  lchownSync,
  lstatSync,
  statSync,
  writeSync,
} from "node:fs";
import { copyFile, open } from "node:fs/promises";
import { dirname } from "node:path";
import { BackupError } from "../../backup/backup-error.ts";
import type { LastRows } from "../../backup/last-rows.ts";
import { OfflineFile } from "../../backup/offline-file.ts";
import type { OnProgress } from "../../backup/plan.ts";
import { baseFileOf, type ReplayPlan, rebuild } from "../../backup/rebuild.ts";
import type { NewFormat } from "../../backup/reformat.ts";
import { resizeDraft } from "../../backup/resize-draft.ts";
import { systemHost } from "../../backup/system-host.ts";
import { DataFileError, DataFileErrorCode } from "../../core/data-file-error.ts";
import { sectorSize } from "../../core/limits.ts";
import { UserError } from "../../core/user-error.ts";
import {
  closeDataFile,
  codeOf,
  type DataFile,
  fileError,
  openDataFile,
  syncDirectory,
} from "../../io/files.ts";
import { discard, isUnsupported } from "../../io/give-name.ts";
import type { FileIo } from "../../io/io.ts";
import { openIo } from "../../io/open-io.ts";
import { cannotFit } from "../../native/system/create-data-file.ts";
import { isNoSpace, noSpace } from "../../native/system/file-errors.ts";
import { flushSync } from "../../native/system/flush.ts";
import { freeSpaceOf } from "../../native/system/free-space.ts";
import { platform } from "../../native/system/platform.ts";
import type { StoppedFile } from "../../server/at-rest/file-at-rest.ts";
import { ReadBack } from "../../server/at-rest/read-back.ts";
import {
  createDraft,
  draftOf,
  drawFileId,
  publishDraft,
  removeLeftDrafts,
} from "../../server/draft-file.ts";
import { DataFileLayout, type FormatOptions } from "../../wal/data-file.ts";
import { superblockLayout } from "../../wal/superblock-layout.ts";
import { copiedCheck, type DraftCheck, reformattedCheck, restoredCheck } from "./check-draft.ts";
import type { FileSource } from "./file-source.ts";
import { joinDraft, needsReplay } from "./join-draft.ts";
import type { Prepare } from "./reach.ts";

export interface Targets {
  /** One for each replica in order, or a single one. */
  readonly paths: readonly string[];
  /** The replica of the first path. */
  readonly replica: number;
  readonly replicaCount: number;
  /** The count is the operator's, not the source's. */
  readonly resizes?: boolean;
  /** Of a resize that changes it. */
  readonly format?: NewFormat | undefined;
  /** Runs when all files are complete. If it fails, none gets its name. */
  readonly beforeNaming?: () => Promise<void>;
  readonly onProgress: OnProgress;
  /** Receives a sentence about something that the operator must still do. */
  readonly warn: (text: string) => void;
}

const progressMs = 200;

/** @returns The ledger's last transfer and account. @throws {UserError | DataFileError | BackupError} */
export function restoreFromPlan(plan: ReplayPlan, targets: Targets): Promise<LastRows> {
  const { paths, replica, replicaCount, format, onProgress } = targets;
  const base = baseFileOf(plan);
  const sizeBytes = base.sizeBytes + addedBytes(base.layout.options, format);
  const check = format ? reformattedCheck(onProgress) : restoredCheck(null, onProgress);
  return new NewFiles(targets, check).create(sizeBytes, async (files) => {
    const path = files.name(paths[0]!);
    const rows = await rebuild({
      plan,
      path,
      replica,
      isForAll: paths.length === replicaCount,
      resizeTo: targets.resizes ? replicaCount : undefined,
      format,
      onProgress,
    });
    files.drafts.push(openDataFile(path, { directIo: false }));
    return rows;
  });
}

/**
 * @param source - Checked and locked.
 * @param log - The ops after its checkpoint.
 * @throws {UserError | DataFileError | BackupError}
 */
export function restoreFromFile(
  source: FileSource,
  log: readonly Prepare<FileSource>[],
  targets: Targets,
): Promise<void> {
  const { paths, replica, replicaCount, resizes, format, onProgress } = targets;
  const op = source.checkpointOp + log.length;
  const isForAll = paths.length === replicaCount;
  const nonce = isForAll ? systemHost.randomWords(4) : undefined;
  const adopt = async (file: OfflineFile, hasReplayed: boolean): Promise<void> => {
    const endsSessions = hasReplayed || (await source.lacksReplies(log));
    await file.adopt(op, { replica, fileId: drawFileId(), nonce, endsSessions });
  };
  const isLong = replicaCount > 1 && needsReplay(log.length, source.content.format.slotCount);
  const joins = isLong || !source.hasAlone(log);
  const check = format ? reformattedCheck(onProgress) : restoredCheck(source.file, onProgress);
  const sizeBytes = source.file.sizeBytes + addedBytes(source.content.format, format);
  return new NewFiles(targets, check).create(sizeBytes, async (files) => {
    if (!joins && !resizes) {
      const { fd } = await files.copy(source.path, paths[0]!, (to) =>
        source.copyTo((bytes, at) => writeAll(to, bytes, at), onProgress),
      );
      await withIo((io) => adopt(new OfflineFile(paths[0]!, io, fd), false));
      return;
    }
    const path = files.name(paths[0]!);
    await source.withCopy({ path, keeps: format === undefined }, onProgress, async (draft) => {
      const hasReplayed = joins && (await joinDraft(systemHost, draft, path, log, onProgress));
      if (resizes)
        await resizeDraft(systemHost, draft, {
          path,
          op,
          replica,
          replicaCount,
          isForAll,
          format,
          onProgress,
        });
      else await adopt(new OfflineFile(path, draft.io, draft.file), hasReplayed);
    });
    files.drafts.push(openDataFile(path, { directIo: false }));
  });
}

/**
 * For a source with damaged blocks. Whether a start needs one of them depends on the log, so only a trial can tell.
 * Files that fail it are of no use: an export must open them too, and `inspect` reads the source just as well.
 * @throws {UserError | DataFileError}
 */
export async function checkStarts(
  source: FileSource,
  log: readonly Prepare<FileSource>[],
  { paths, onProgress }: Targets,
): Promise<void> {
  const path = paths[0]!;
  // An interrupted trial has left its copy, which takes the room that this one needs.
  removeLeftDrafts(path);
  checkSpace([path], source.file.sizeBytes);
  try {
    await source.replay(log, draftOf(path), onProgress);
  } catch (error) {
    if (!(error instanceof BackupError)) throw error;
    throw new UserError(
      `a trial copy of '${source.path}' in '${dirname(path)}' did not start, so no file was created; if the cause is a ` +
        `damaged block, give a backup or another copy instead. The cause: ${error.message.replace(`'${source.path}': `, "")}`,
    );
  }
}

/** By how much the zones before the grid grow. It may be negative. */
function addedBytes(old: FormatOptions, format: NewFormat | undefined): number {
  return new DataFileLayout({ ...old, ...format }).gridAt - new DataFileLayout(old).gridAt;
}

type Change = (superblock: Uint32Array) => void;

/** Creates a copy of a locked file that differs in its superblock. */
export function copyChanged(
  from: string,
  source: StoppedFile,
  path: string,
  change: Change,
  warn: Targets["warn"],
  onProgress: OnProgress = () => {},
): Promise<void> {
  const targets = { paths: [path], onProgress, warn };
  return new NewFiles(targets, copiedCheck(source, onProgress)).create(
    source.sizeBytes,
    async (files) => {
      const { fd } = await files.copy(from, path);
      await withIo((io) => new OfflineFile(path, io, fd).rewrite(change));
    },
  );
}

export async function rewriteInPlace(
  path: string,
  { writableFd }: StoppedFile,
  change: Change,
): Promise<void> {
  if (writableFd === null) throw fileError(path, "EACCES");
  await withIo((io) => new OfflineFile(path, io, writableFd).rewrite(change));
}

/** Makes a copy of a new file that of one replica. @param ids - Of all replicas' files. */
export function writeMembers(
  words: Uint32Array,
  replica: number,
  ids: readonly Uint32Array[],
): void {
  const { word } = superblockLayout;
  words[word.replica] = replica;
  for (const [peer, id] of ids.entries()) {
    words.set(id, peer === replica ? word.fileId : word.peerFileIds + 2 * peer);
  }
}

class NewFiles {
  /** Locked, in the order of the paths. */
  readonly drafts: DataFile[] = [];
  /** The final name of each draft. */
  private readonly names = new Map<string, string>();

  constructor(
    private readonly targets: Omit<Targets, "replica" | "replicaCount">,
    private readonly check: DraftCheck,
  ) {}

  /**
   * @param sizeBytesMin - Of each file.
   * @param createFirst - Adds the first draft, as a durable data file.
   */
  async create<T>(sizeBytesMin: number, createFirst: (files: NewFiles) => Promise<T>): Promise<T> {
    const { drafts, names } = this;
    const { paths, warn } = this.targets;
    for (const path of paths) preparePlace(path);
    checkSpace(paths, sizeBytesMin);
    try {
      const result = await createFirst(this);
      for (const path of paths.slice(1)) await this.copy(drafts[0]!.path, path);
      if (paths.length > 1) await withIo((io) => this.introduce(io));
      for (const draft of drafts) await this.verify(draft);
      await this.targets.beforeNaming?.();
      this.publish();
      for (const path of paths) giveToFolderOwner(path, warn);
      return result;
    } catch (error) {
      if (error instanceof Error) {
        for (const [draft, path] of names) error.message = error.message.replaceAll(draft, path);
      }
      throw error;
    } finally {
      for (const draft of drafts) closeDataFile(draft);
      for (const draft of names.keys()) discard(draft);
    }
  }

  name(path: string): string {
    const draft = draftOf(path);
    this.names.set(draft, path);
    return draft;
  }

  /**
   * Adds a durable draft of `path`. The system's copy may share blocks, but some shares refuse the calls it makes, and
   * it stops at an unreadable sector.
   * @param copyByHand - Fills the draft in those cases.
   */
  async copy(
    from: string,
    path: string,
    copyByHand = (fd: number) => copyBytes(from, fd),
    bySystem = true,
  ): Promise<DataFile> {
    const { size, blocks } = statSync(from);
    const space = freeSpaceOf(dirname(path));
    // Locked while still empty, so that no other process mistakes it for a draft left by a crash.
    const draft = createDraft(path, this.name(path), false, sectorSize);
    this.drafts.push(draft);
    const show = (): void => this.targets.onProgress("copying", fstatSync(draft.fd).size, size);
    const timer = setInterval(show, progressMs);
    try {
      if (bySystem) {
        // The copy may keep the holes of its source.
        const bytesMin = space?.isExact ? size : Math.min(size, blocks * 512);
        if (!platform.copyChecksSpace && cannotFit(draft.path, draft.fd, bytesMin)) {
          await copyFile(from, draft.path, constants.COPYFILE_FICLONE_FORCE).catch(() => {
            throw noSpace([path], size, space);
          });
        } else {
          await copyFile(from, draft.path, constants.COPYFILE_FICLONE);
        }
        // The copy has the permissions of its source.
        fchmodSync(draft.fd, 0o600);
      } else {
        await copyByHand(draft.fd);
      }
      flushSync(draft.fd);
      return draft;
    } catch (error) {
      if (error instanceof DataFileError) throw error;
      const code = codeOf(error);
      if (isNoSpace(code)) throw noSpace([path], size, space);
      if (!bySystem || !(code === "EIO" || isUnsupported(code))) throw fileError(path, code);
    } finally {
      clearInterval(timer);
    }
    closeDataFile(this.drafts.pop()!);
    discard(draft.path);
    return this.copy(from, path, copyByHand, false);
  }

  private async introduce(io: FileIo): Promise<void> {
    const ids = this.drafts.map(drawFileId);
    for (const [replica, { path, fd }] of this.drafts.entries()) {
      await new OfflineFile(path, io, fd).rewrite((words) => writeMembers(words, replica, ids));
    }
  }

  private async verify({ path, fd }: DataFile): Promise<void> {
    const file = new ReadBack(path, fd);
    const damage = await this.check(file).finally(() => file.close());
    if (damage === null) return;
    throw new DataFileError(
      DataFileErrorCode.io,
      `'${path}' does not hold what was written to it: ${damage}; check its disk, and try again.`,
    );
  }

  private publish(): void {
    const { paths } = this.targets;
    for (const [index, path] of paths.entries()) {
      const error = publishDraft(this.drafts[index]!.path, path);
      if (error === null) continue;
      for (const published of paths.slice(0, index)) discard(published);
      throw error;
    }
  }
}

/** Finds before a long replay what would fail after it. */
function preparePlace(path: string): void {
  if (existsSync(path)) throw fileError(path, "EEXIST");
  try {
    syncDirectory(dirname(path));
  } catch (error) {
    const code = codeOf(error);
    if (code === "EACCES" || !isUnsupported(code)) throw fileError(path, code);
    throw new UserError(
      `the file system of '${dirname(path)}' cannot sync a folder (${code}), so a power cut could lose the new ` +
        "file; restore to a local disk.",
    );
  }
  removeLeftDrafts(path);
  const probe = createDraft(path, draftOf(path), false, sectorSize);
  closeDataFile(probe);
  discard(probe.path);
}

/** Refuses files that cannot fit into their folder together. Where copies may share blocks, each is checked in its turn. */
function checkSpace(paths: readonly string[], sizeBytes: number): void {
  for (const path of paths) {
    const space = freeSpaceOf(dirname(path));
    // Another folder of the same disk may have a quota of its own.
    const together = paths.filter((other) => dirname(other) === dirname(path));
    const needed = together.length * sizeBytes;
    if (space?.isExact && needed > space.bytesMax) throw noSpace(together, needed, space);
  }
}

async function copyBytes(from: string, fd: number): Promise<void> {
  let fileAt = 0;
  const stream = (await open(from, "r")).createReadStream({ highWaterMark: 2 ** 20 });
  for await (const bytes of stream as AsyncIterable<Buffer>) {
    writeAll(fd, bytes, fileAt);
    fileAt += bytes.length;
  }
}

function writeAll(fd: number, bytes: Uint8Array, fileAt: number): void {
  for (let at = 0; at < bytes.length;) {
    at += writeSync(fd, bytes, at, bytes.length - at, fileAt + at);
  }
}

function withIo<T>(use: (io: FileIo) => Promise<T>): Promise<T> {
  const { io } = openIo({ backend: "portable", drive: "guest" });
  io.start(() => {});
  return use(io.files).finally(() => new Promise<void>((resolve) => io.stop(resolve)));
}

/** Only its owner can open a data file, so one that root leaves in the service user's folder would not start. */
export function giveToFolderOwner(path: string, warn: Targets["warn"]): void {
  if (process.geteuid?.() !== 0) return;
  const { uid, gid } = statSync(dirname(path));
  if (uid === 0 || lstatSync(path).uid === uid) return;
  try {
    lchownSync(path, uid, gid);
  } catch (error) {
    warn(
      `'${path}' cannot be given to user ${uid}, who owns its folder (${codeOf(error)}); if that user runs the ` +
        "replica, repeat the restore as that user.",
    );
  }
}
