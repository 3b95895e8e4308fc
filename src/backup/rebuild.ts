/**
 * Builds a data file from a checked plan:
 *
 *   format a draft ▶ the base's blocks and checkpoint ▶ replay ▶ journal the ops after the last checkpoint
 *   ▶ make it one replica's file, with a new history (server/adopt-copy.ts) ▶ give it its name
 *
 * As with `format`, the file appears only when it is complete and durable, and replaces nothing.
 */
import { existsSync, rmSync, writeSync } from "node:fs";
import { assert } from "../core/assert.ts";
import type { DataFileError } from "../core/data-file-error.ts";
import { formatLevel } from "../core/format-level.ts";
import { blockSize, messageSizeMax } from "../core/limits.ts";
import { u64WriteNumber } from "../core/u128.ts";
import { closeDataFile, codeOf, type DataFile, fileError } from "../io/files.ts";
import type { Io } from "../io/io.ts";
import { openIo } from "../io/open-io.ts";
import { ownRelease } from "../protocol/release.ts";
import { type AdoptedLog, adoptCopy } from "../server/adopt-copy.ts";
import {
  createDraft,
  draftOf,
  drawFileId,
  publishDraft,
  removeLeftDrafts,
} from "../server/draft-file.ts";
import { DataFileLayout } from "../wal/data-file.ts";
import { formatDataFile } from "../wal/format.ts";
import type { Memory } from "../wal/headers.ts";
import { writeHistory } from "../wal/history.ts";
import { Journal } from "../wal/journal.ts";
import type { Recovery } from "../wal/journal-recovery.ts";
import { Superblock } from "../wal/superblock.ts";
import { superblockLayout } from "../wal/superblock-layout.ts";
import { BackupError } from "./backup-error.ts";
import { formatOf, historyOf } from "./identity.ts";
import { walkLog } from "./log-files.ts";
import { readPack } from "./packs.ts";
import type { OnProgress, Plan } from "./plan.ts";
import { type Position, positionOf } from "./prepares.ts";
import { Replay, withoutSyncs } from "./replay.ts";
import { Steps } from "./steps.ts";

const { word } = superblockLayout;

/** The first level whose files can have a history. */
const historyLevel = 2;

export interface RebuildOptions {
  readonly plan: Plan;
  readonly path: string;
  /** The replica that the file is for. "alone": a cluster of one, whatever the backup's was. Null: only replay. */
  readonly replica: number | "alone" | null;
  readonly onProgress: OnProgress;
}

/**
 * @returns The timestamp of the last transfer, or 0.
 * @throws {BackupError} or {DataFileError}; nothing is left behind then.
 */
export async function rebuild(options: RebuildOptions): Promise<bigint> {
  const { plan, path, replica } = options;
  if (existsSync(path)) throw fileError(path, "EEXIST");
  removeLeftDrafts(path);
  const layout = new DataFileLayout({
    ...formatOf(plan.catalog.identity),
    levelMax: plan.base.levelMax,
  });
  const draft = draftOf(path);
  const file = createDraft(path, draft, false, layout.gridAt + plan.base.addressMax * blockSize);
  try {
    const { io } = openIo({ backend: "auto", drive: "guest", cachedFiles: [file.fd] });
    io.start(() => {});
    const lastTransfer = await new Rebuilding(options, layout, io, file)
      .run()
      .finally(() => new Promise<void>((resolve) => io.stop(resolve)));
    const error = replica === null ? null : publishDraft(draft, path);
    if (error !== null) throw error;
    return lastTransfer;
  } finally {
    rmSync(draft, { force: true });
    closeDataFile(file);
  }
}

class Rebuilding {
  private readonly steps: Steps;
  private readonly quick: Io;

  constructor(
    private readonly options: RebuildOptions,
    private readonly layout: DataFileLayout,
    private readonly io: Io,
    private readonly file: DataFile,
  ) {
    this.steps = new Steps(options.path);
    this.quick = withoutSyncs(io);
  }

  async run(): Promise<bigint> {
    const { plan, replica, onProgress } = this.options;
    const { base, last } = plan;
    const superblock = await this.placeBase();
    const replay = new Replay(this.quick, this.file, superblock, this.steps);
    await replay.open();
    await this.walk(positionOf(base.state.words), (prepare, { op }) => {
      onProgress("replaying", op - base.op, last.op - base.op);
      return replay.execute(prepare);
    });
    await replay.finish();
    if (replica === null) return replay.lastTransfer;
    await this.writeJournal(superblock);
    await this.rewrite(superblock, (words) => {
      u64WriteNumber(words, word.commitMax, last.op);
      if (replica === "alone") words[word.replicaCount] = 1;
    });
    await this.adopt(replica === "alone" ? 0 : replica);
    return replay.lastTransfer;
  }

  private async placeBase(): Promise<Superblock> {
    const { steps, layout } = this;
    const { plan, path, onProgress } = this.options;
    const { base, catalog } = plan;
    const place = { io: this.quick.files, file: this.file.fd, release: ownRelease };
    const failure = await steps.wait<DataFileError | null>((done) =>
      formatDataFile(place.io, place.file, layout.options, ownRelease, done),
    );
    if (failure !== null) throw failure;
    for (const [index, pack] of base.packs.entries()) {
      onProgress("copying", index, base.packs.length);
      for (const { address, bytes } of await readPack(catalog.folder, pack)) {
        try {
          for (let at = 0; at < blockSize; ) {
            at += writeSync(place.file, bytes, at, blockSize - at, layout.blockAt(address) + at);
          }
        } catch (error) {
          throw fileError(path, codeOf(error));
        }
      }
    }
    const superblock = new Superblock({ ...place, onFatal: steps.fail });
    const unreadable = await steps.wait<DataFileError | null>((done) => superblock.open(done));
    if (unreadable !== null) throw unreadable;
    await this.rewrite(superblock, (words) => {
      words.set(base.state.words, word.checkpoint);
      u64WriteNumber(words, word.commitMax, base.op);
      words[word.formatVersion] = formatLevel(Math.max(plan.level, historyLevel))!.fileVersion;
      writeHistory(words, word.history, historyOf(catalog.identity));
    });
    return superblock;
  }

  private rewrite(superblock: Superblock, change: (words: Uint32Array) => void): Promise<void> {
    return this.steps.wait<void>((done) => superblock.rewrite(change, done));
  }

  /** Visits the ops after `start`, up to the plan's last. The files are verified again: they may have changed. */
  private async walk(
    start: Position,
    visit: (prepare: Memory, position: Position) => Promise<void>,
  ): Promise<void> {
    const { catalog, segments, last } = this.options.plan;
    await walkLog(
      catalog.folder,
      this.layout.options.cluster,
      segments,
      start,
      (prepare, position) => (position.op <= last.op ? visit(prepare, position) : undefined),
    );
  }

  private async writeJournal(superblock: Superblock): Promise<void> {
    const { steps, layout } = this;
    const { checkpointOp, checkpointHeader } = superblock;
    const io = this.quick.files;
    const journal = new Journal({ io, file: this.file.fd, layout, onFatal: steps.fail });
    const start = {
      checkpointOp,
      checkpointHeader,
      checkpointHeaderAt: 0,
      commitMax: checkpointOp,
    };
    const recovery = await steps.wait<Recovery>((done) =>
      journal.open({ ...start, single: false }, done),
    );
    assert(recovery.fatal === null, "a new journal opens");
    const buffer = io.allocate(messageSizeMax);
    await this.walk(positionOf(checkpointHeader), ({ bytes }) => {
      buffer.bytes.set(bytes);
      return steps.wait<void>((done) => journal.writePrepare(buffer, done));
    });
    await steps.wait<void>((done) => journal.flush(done));
  }

  /** With real syncs. The first one makes everything before it durable. */
  private async adopt(replica: number): Promise<void> {
    const copy = { io: this.io.files, file: this.file.fd, release: ownRelease, fromBackup: true };
    const log = await this.steps.wait<AdoptedLog | string>((done) =>
      adoptCopy({ ...copy, replica, fileId: drawFileId() }, (error, adopted) =>
        done(adopted ?? error!),
      ),
    );
    if (typeof log === "string") throw new BackupError(`'${this.options.path}': ${log}`);
    if (log.op === this.options.plan.last.op && !log.damaged) return;
    throw new BackupError(
      `'${this.options.path}' does not hold what was written to it; check its disk.`,
    );
  }
}
