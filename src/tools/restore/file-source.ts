/**
 * A data file as the source of a restore. It stays locked until `close`, and only a resize writes to it. Every
 * replica is restored from one checkpoint, which must be intact because no replica could repair it. A file without
 * such a checkpoint, or without a vote, still supplies the prepares in its journal.
 */
import { existsSync } from "node:fs";
import type { Draft, DraftRequest } from "../../backup/host.ts";
import type { Identity } from "../../backup/identity.ts";
import { holdsLastRows, type LastRows } from "../../backup/last-rows.ts";
import { noBackupId } from "../../backup/names.ts";
import { OfflineFile } from "../../backup/offline-file.ts";
import type { OnProgress } from "../../backup/plan.ts";
import { readU64 } from "../../backup/prepares.ts";
import { Replay } from "../../backup/replay.ts";
import { Steps } from "../../backup/steps.ts";
import { systemHost } from "../../backup/system-host.ts";
import { followRequests, ReplyLoss, replyLoss } from "../../consensus/clients/stored-replies.ts";
import { PrepareRequests } from "../../consensus/log/prepare-requests.ts";
import { blockSize, headerSize, messageSizeMax, sectorSize } from "../../core/limits.ts";
import { UserError } from "../../core/user-error.ts";
import { fileError, isBlockDevice } from "../../io/files.ts";
import type { FileIo } from "../../io/io.ts";
import { ownRelease } from "../../protocol/release.ts";
import { damageAfter, type OpenCopy, openCopy } from "../../server/adopt-copy.ts";
import {
  FileAtRest,
  FileIoAtRest,
  readSuperblock,
  type StoppedFile,
  usable,
} from "../../server/at-rest/file-at-rest.ts";
import { checkGrid, readSessions } from "../../server/at-rest/grid.ts";
import { loadReplies } from "../../server/at-rest/replies.ts";
import {
  committed,
  knownLog,
  type Link,
  linkOf,
  linksOf,
  type Mark,
} from "../../server/known-log.ts";
import { DataFileLayout, sectorCeil, u128Text } from "../../wal/data-file.ts";
import {
  bodyIntact,
  checkSlotHeader,
  Fault,
  headerIntact,
  headerMessageSize,
  isReserved,
  type Memory,
  scratchMemory,
} from "../../wal/headers.ts";
import { historyText } from "../../wal/history.ts";
import type { SuperblockContent } from "../../wal/inspect.ts";
import type { Recovery } from "../../wal/journal-recovery.ts";
import { Refusal } from "../../wal/refusal.ts";
import { Decision } from "../../wal/slot-state.ts";
import { FailingFile } from "./failing-file.ts";
import type { JournalLog, Prepare } from "./reach.ts";

export class FileSource implements JournalLog {
  readonly kind = "file";
  readonly checkpointOp: number;
  readonly op: number;
  readonly opCommitted: number;
  readonly opKnown: number;
  readonly logView: number;
  readonly replica: number;
  readonly voter: number | null;
  /** Damage may hide an op after `opKnown`. */
  readonly mayHideOp: boolean;
  marks: ReadonlyMap<number, Mark>;
  /** Every header in its journal, also of discarded ops and of ops that the checkpoint covers. */
  readonly links: readonly Link[];
  private readonly memory = scratchMemory(messageSizeMax);
  /** By checksum, for the prepares that have been read. */
  private readonly isIntact = new Map<string, boolean>();
  /** The latest result of `hasIntactBlocks`. */
  private hadIntactBlocks = false;

  /** @throws {UserError | DataFileError | BackupError} */
  static async open(path: string): Promise<FileSource> {
    if (!existsSync(path)) {
      throw new UserError(`there is no backup or copy '${path}'; check the path after --from.`);
    }
    if (isBlockDevice(path)) {
      throw new UserError(
        `'${path}' is a block device; copy its contents into a file first, and give that after --from.`,
      );
    }
    return FileSource.over(path, new FileAtRest(path));
  }

  /** Takes ownership of the file. */
  static async over(path: string, file: StoppedFile): Promise<FileSource> {
    try {
      const content = usable(readSuperblock(path, file), path);
      const { gridAt } = new DataFileLayout(content.format);
      if (file.sizeBytes < gridAt) {
        throw new UserError(
          `'${path}' is an incomplete copy: it has ${file.sizeBytes} bytes, but the ` +
            `journal and replies alone need ${gridAt}; use another copy.`,
        );
      }
      const steps = new Steps(path);
      const place = { io: withWritesInMemory(file), file: 0, release: ownRelease };
      const copy = await steps.wait<OpenCopy>((done) => openCopy(place, steps.fail, done));
      return new FileSource(path, new FailingFile(path, file), content, copy);
    } catch (error) {
      file.close();
      throw error;
    }
  }

  private constructor(
    readonly path: string,
    readonly file: FailingFile,
    readonly content: SuperblockContent,
    private readonly copy: OpenCopy,
  ) {
    const { journal, superblock, recovery, log } = copy;
    const { replica, replicaCount } = content.format;
    this.replica = replica;
    this.checkpointOp = content.checkpointOp;
    this.op = log.op;
    this.opKnown = Math.max(log.opKnown, recovery.commitKnown);
    this.logView = content.logView;
    // It may have been formatted in the place of a lost file that had acknowledged ops.
    const isBlank = replicaCount > 1 && this.opKnown + this.logView === 0;
    this.mayHideOp =
      recovery.headUncertain ||
      (log.damaged && log.opKnown <= log.op) ||
      (replicaCount > 1 && looksTornAfter(this.opKnown, recovery));
    // Another file may have acknowledged ops in the name of a refused one.
    const isRefused = content.refusal !== Refusal.none;
    const isWitness = !isBlank && !isRefused && !this.mayHideOp && this.incompleteness === null;
    this.voter = replica < replicaCount && isWitness ? replica : null;
    const links = [linkOf(content.checkpointHeader, 0), ...linksOf(journal), ...this.readLinks()];
    // The root is left out, because the files of a resized cluster may have different ones.
    this.links = [...new Map(links.map((link) => [link.checksum, link])).values()].filter(
      ({ op }) => op > 0,
    );
    this.marks = knownLog(journal, superblock);
    let last = log.op;
    while (this.marks.get(last)!.standing !== committed) last -= 1;
    this.opCommitted = last;
  }

  /** From both rings as they are on disk. Recovery leaves out what this replica's own log does not need. */
  private *readLinks(): Generator<Link> {
    const { layout } = this.copy;
    const { memory } = this;
    const { slotCount, cluster } = layout.options;
    for (let slot = 0; slot < slotCount; slot += 1) {
      for (const place of [layout.prepareAt(slot), layout.headerRingAt + slot * headerSize]) {
        const at = place % sectorSize;
        if (!this.file.read(memory.bytes, sectorSize, place - at)) continue;
        if (checkSlotHeader(memory, at, cluster, slot, slotCount) !== Fault.none) continue;
        if (!isReserved(memory.bytes, at)) yield linkOf(memory.words, at / 4);
      }
    }
  }

  /** Follows its log further, through the headers of all these files. They must be of one history. */
  markLog(files: readonly FileSource[]): void {
    const others = files.flatMap((file) => (file === this ? [] : file.links));
    this.marks = knownLog(this.copy.journal, this.copy.superblock, this.links, others);
  }

  /** Whether a copy of this file recovers these ops after its checkpoint by itself. */
  hasAlone(log: readonly Link[]): boolean {
    const { journal } = this.copy;
    return log.every(
      ({ op, checksum }) =>
        op <= this.op && u128Text(journal.headers, journal.headerAt(op)) === checksum,
    );
  }

  hasPrepare(link: Link): boolean {
    const isIntact = this.isIntact.get(link.checksum) ?? this.tryRead(link, this.memory);
    this.isIntact.set(link.checksum, isIntact);
    return isIntact;
  }

  /** Reads it into the start of `memory`, and verifies it again. @throws {DataFileError} */
  readPrepare(link: Link, memory: Memory): Memory {
    if (!this.tryRead(link, memory)) throw fileError(this.path, "EIO");
    const { bytes, words } = memory;
    return { bytes: bytes.subarray(0, headerMessageSize(words, 0)), words };
  }

  private tryRead({ op, checksum }: Link, { bytes, words }: Memory): boolean {
    const { layout } = this.copy;
    const slot = layout.slotOf(op);
    const readsHeader = (length: number, at: number): boolean =>
      this.file.read(bytes, length, at) &&
      headerIntact(bytes, 0) &&
      u128Text(words, 0) === checksum;
    if (!readsHeader(sectorSize, layout.prepareAt(slot))) return false;
    const size = headerMessageSize(words, 0);
    const at = layout.wholePrepareAt(slot, size);
    return readsHeader(sectorCeil(size), at) && bodyIntact(bytes, 0, size);
  }

  /** The damaged op that keeps its journal from continuing a log that ends at `op`, or null. */
  lostOpAfter(op: number): number | null {
    const { journal, recovery, log } = this.copy;
    // A single server's own rules find damage that the slots do not show.
    return damageAfter(op, journal, recovery) ?? (log.damaged && op === log.op ? op + 1 : null);
  }

  /** As a backup of this replica would state it. */
  get identity(): Identity {
    const { fileId, history, replacement, formatOptions: format } = this.copy.superblock;
    const id = readU64(fileId, 0).toString(16);
    const isFirst = !replacement && format.replica < format.replicaCount;
    return {
      ...format,
      cluster: ((readU64(format.cluster, 2) << 64n) | readU64(format.cluster, 0)).toString(),
      history: historyText(history),
      file: format.replicaCount === 1 ? id : "",
      firstFiles: isFirst ? [...Array(format.replica).fill(""), id] : [],
      backupId: noBackupId,
    };
  }

  /** Why no restore can use its checkpoint, as a clause; or null. */
  get incompleteness(): string | null {
    const { recovering, syncOpMax } = this.content;
    if (!recovering && syncOpMax === 0) return null;
    const what = recovering ? "being rebuilt from the others" : "fetching its cluster's checkpoint";
    return `'${this.path}' comes from a replica that was still ${what}`;
  }

  async hasIntactBlocks(onProgress: OnProgress): Promise<boolean> {
    const { file, copy, content } = this;
    const { damaged, problems } = await checkGrid(file, copy.layout, content, (done, all) =>
      onProgress("checking", done, all),
    );
    this.hadIntactBlocks = damaged.length + problems.length === 0;
    return this.hadIntactBlocks;
  }

  /**
   * Whether a cluster that is restored from it with this log would lack a reply that a client may ask for again. No
   * replica could supply it. A single server needs no check: it starts without the replies from before a restore.
   */
  async lacksReplies(log: readonly Prepare<FileSource>[]): Promise<boolean> {
    const { file, content, checkpointOp } = this;
    const { layout, superblock } = this.copy;
    if (content.format.replicaCount === 1) return false;
    const sessions = await readSessions(file, layout, content);
    if (sessions === null) return false;
    const { missing } = await loadReplies(file, layout, sessions);
    if (missing.length === 0) return false;
    const buffer = { ...this.memory, sizeBytes: messageSizeMax, id: -1 };
    const requests = new PrepareRequests({ timestampDelta: () => 0 });
    for (const prepare of log) {
      prepare.holder.readPrepare(prepare, buffer);
      if (requests.open(buffer)) followRequests(sessions, requests, prepare.op);
    }
    return missing.some(
      (slot) =>
        replyLoss(sessions, slot, checkpointOp, 0) === ReplyLoss.lost &&
        sessions.session(slot) > superblock.sessionsEndedOp,
    );
  }

  /** See `holdsLastRows`. */
  holds(rows: LastRows): Promise<boolean | string> {
    const { layout, superblock } = this.copy;
    const words = superblock.checkpointState.slice();
    return holdsLastRows(layout.options, { words, bytes: new Uint8Array(words.buffer) }, rows, {
      roundMax: Number.POSITIVE_INFINITY,
      fetch: async (reads) =>
        reads.every(({ address, target }) =>
          this.file.read(target, blockSize, layout.blockAt(address)),
        )
          ? null
          : "its checkpoint cannot be read",
    });
  }

  /** Whether this replica has met a file that took the place of the other one. */
  knowsLaterFileThan(other: FileSource): boolean {
    const { fileId, replacement, formatOptions } = other.copy.superblock;
    const known = readU64(this.copy.superblock.peerFileIds, 2 * formatOptions.replica);
    if (known === 0n || known === readU64(fileId, 0)) return false;
    return !replacement || Number(known >> 32n) > fileId[1]!;
  }

  /**
   * Copies the file, with damage in the place of unreadable sectors. A sector may have failed since it was checked, so
   * the checkpoint is then checked again. The caller verifies the log and the replies.
   * @throws {DataFileError}
   */
  async copyTo(write: Draft["write"], onProgress: OnProgress): Promise<void> {
    const isWhole = this.file.copy((bytes, at) => {
      onProgress("copying", at, this.file.sizeBytes);
      write(bytes, at);
    });
    if (isWhole || !this.hadIntactBlocks) return;
    if (!(await this.hasIntactBlocks(onProgress))) throw fileError(this.path, "EIO");
  }

  /** Lends a copy of the file. If it `keeps`, the copy gets the name `path` afterwards. */
  withCopy<T>(
    { path, keeps }: Pick<DraftRequest, "keeps" | "path">,
    onProgress: OnProgress,
    use: (draft: Draft) => Promise<T>,
  ): Promise<T> {
    const { sizeBytes } = this.file;
    const request = {
      path,
      keeps,
      format: this.copy.layout.options,
      sizeBytes: sectorCeil(sizeBytes),
    };
    return systemHost.withDraft(request, async (draft) => {
      await this.copyTo((bytes, at) => draft.write(bytes, at), onProgress);
      return use(draft);
    });
  }

  /** Replays the committed ops on a temporary copy next to `beside`. */
  lastRows(beside: string, onProgress: OnProgress): Promise<LastRows> {
    const log = Array.from({ length: this.opCommitted - this.checkpointOp }, (_, index) => ({
      ...this.marks.get(this.checkpointOp + 1 + index)!,
      holder: this,
    }));
    return this.replay(log, beside, (_, done, all) => onProgress("comparing", done, all));
  }

  /** Opens the checkpoint and executes the log, as a replica does at its start, on a temporary copy next to `beside`. */
  replay(
    log: readonly Prepare<FileSource>[],
    beside: string,
    onProgress: OnProgress,
  ): Promise<LastRows> {
    return this.withCopy({ path: beside, keeps: false }, onProgress, async (draft) => {
      const copy = new OfflineFile(this.path, draft.quickIo, draft.file);
      const replay = new Replay(systemHost, draft, await copy.openSuperblock(), copy);
      await replay.open();
      for (const prepare of log) {
        await replay.execute(prepare.holder.readPrepare(prepare, this.memory));
      }
      await replay.finish();
      return replay.lastRows;
    });
  }

  close(): void {
    this.file.close();
  }
}

/**
 * Releases before 0.4.0 acknowledged an op before its redundant header was durable, so a slot that looks torn may have
 * held one. This applies to every file, because none tells which release wrote its journal: the superblock's `release`
 * is that of the protocol.
 */
function looksTornAfter(op: number, { checkpointOp, decisions }: Recovery): boolean {
  for (let next = op + 1; next <= checkpointOp + decisions.length; next += 1) {
    if (decisions[next % decisions.length] === Decision.hole) return true;
  }
  return false;
}

/** Opening repairs a few sectors, and reads some of them back. */
function withWritesInMemory(file: StoppedFile): FileIo {
  const sectors = new Map<number, Uint8Array>();
  const reads = new FileIoAtRest({
    read(target, length, fileAt) {
      if (sectors.size === 0) return file.read(target, length, fileAt);
      for (let at = 0; at < length; at += sectorSize) {
        const written = sectors.get(fileAt + at);
        if (written !== undefined) target.set(written, at);
        else if (!file.read(target.subarray(at), sectorSize, fileAt + at)) return false;
      }
      return true;
    },
  });
  return {
    allocate: reads.allocate.bind(reads),
    read: reads.read.bind(reads),
    write(completion, _file, { bytes }, bufferAt, length, fileAt) {
      for (let at = 0; at < length; at += sectorSize) {
        sectors.set(fileAt + at, bytes.slice(bufferAt + at, bufferAt + at + sectorSize));
      }
      reads.end(completion, length);
    },
    sync: (completion) => reads.end(completion, 0),
  };
}
