/**
 * Builds a data file from a checked plan:
 *
 *   format a draft ▶ the base's blocks and checkpoint ▶ replay ▶ journal the ops after the last checkpoint
 *   ▶ make it one replica's file, with a new history (server/adopt-copy.ts) ▶ give it its name
 *
 * As with `format`, the file appears only when it is complete and durable, and replaces nothing.
 */

import { assert } from "../core/assert.ts";
import type { DataFileError } from "../core/data-file-error.ts";
import { formatLevel } from "../core/format-level.ts";
import { blockSize, headerWords, messageSizeMax } from "../core/limits.ts";
import { u64WriteNumber } from "../core/u128.ts";
import { editionMask } from "../protocol/feed.ts";
import { ownRelease } from "../protocol/release.ts";
import { type AdoptedLog, adoptCopy } from "../server/adopt-copy.ts";
import { DataFileLayout } from "../wal/data-file.ts";
import { headerMessageSize, type Memory } from "../wal/headers.ts";
import { writeHistory } from "../wal/history.ts";
import { Journal } from "../wal/journal.ts";
import type { Recovery } from "../wal/journal-recovery.ts";
import { Superblock } from "../wal/superblock.ts";
import { superblockLayout } from "../wal/superblock-layout.ts";
import { BackupError } from "./backup-error.ts";
import type { Draft } from "./host.ts";
import { formatOf, historyOf } from "./identity.ts";
import type { LastRows } from "./last-rows.ts";
import { walkLog } from "./log-files.ts";
import { OfflineFile } from "./offline-file.ts";
import { readPack } from "./packs.ts";
import { padToCheckpoint } from "./pad-log.ts";
import type { OnProgress, Plan } from "./plan.ts";
import { type Position, positionOf } from "./prepares.ts";
import type { NewFormat } from "./reformat.ts";
import { Replay } from "./replay.ts";
import { resizeDraft } from "./resize-draft.ts";
import { Steps } from "./steps.ts";

const { word } = superblockLayout;

export type VisitPrepare = (prepare: Memory, position: Position) => Promise<void>;

/** The ops after a base. */
export interface Log {
  readonly last: Position;
  /** Visits the ops after the base or a later checkpoint. It has checked each prepare and the hash chain. */
  walk(checkpoint: Position, visit: VisitPrepare): Promise<void>;
}

export interface ReplayPlan extends Plan {
  /** Replaces the backup's own log. */
  readonly log?: Log;
}

/** A backup's files are verified again on every walk: they may have changed. */
export function logOf({ log, catalog, segments, last }: ReplayPlan): Log {
  const { cluster } = formatOf(catalog.identity);
  const walk: Log["walk"] = async (checkpoint, visit) => {
    await walkLog(catalog.folder, cluster, segments, checkpoint, (prepare, position) =>
      position.op <= last.op ? visit(prepare, position) : undefined,
    );
  };
  return log ?? { last, walk };
}

export interface RebuildOptions {
  readonly plan: ReplayPlan;
  readonly path: string;
  /** The replica that the file is for. "alone": a cluster of one, whatever the backup's was. Null: only replay. */
  readonly replica: number | "alone" | null;
  /** The other replicas get copies of this file, so its history can be random. A cluster of one's always is. */
  readonly isForAll?: boolean;
  /** The size of the new cluster, for a resize. */
  readonly resizeTo?: number | undefined;
  /** Its format, if that changes too. */
  readonly format?: NewFormat | undefined;
  readonly onProgress: OnProgress;
}

/**
 * @returns The ledger's last transfer and account.
 * @throws {BackupError} or {DataFileError}; nothing is left behind then.
 */
export function rebuild(options: RebuildOptions): Promise<LastRows> {
  return onDraft(options, (rebuilding) => rebuilding.run());
}

/** Lends the ledger at the plan's base, on a file that is removed afterwards. */
export function withReplay<T>(
  options: Omit<RebuildOptions, "replica">,
  use: (replay: Replay) => Promise<T>,
): Promise<T> {
  return onDraft({ ...options, replica: null }, async (rebuilding) => {
    const replay = await rebuilding.openBase();
    return use(replay).finally(() => replay.finish());
  });
}

/** The file that holds the plan's base. The replay may enlarge it. */
export function baseFileOf({ catalog, base }: Plan): { layout: DataFileLayout; sizeBytes: number } {
  const format = formatOf(catalog.identity);
  // As in `readLevelMax`, the value of a single server counts only if it was asked for.
  const levelMax = format.replicaCount > 1 || base.levelMaxAsked ? base.levelMax : 0;
  const layout = new DataFileLayout({ ...format, levelMax });
  return { layout, sizeBytes: layout.gridAt + base.addressMax * blockSize };
}

async function onDraft<T>(
  options: RebuildOptions,
  use: (rebuilding: Rebuilding) => Promise<T>,
): Promise<T> {
  const { plan, path, replica } = options;
  const { layout, sizeBytes } = baseFileOf(plan);
  const keeps = replica !== null && options.format === undefined;
  const request = { path, format: layout.options, sizeBytes, keeps };
  return plan.catalog.folder.host.withDraft(request, (draft) =>
    use(new Rebuilding(options, layout, draft)),
  );
}

class Rebuilding {
  private readonly steps: Steps;
  private readonly log: Log;

  constructor(
    private readonly options: RebuildOptions,
    private readonly layout: DataFileLayout,
    private readonly draft: Draft,
  ) {
    this.steps = new Steps(options.path);
    this.log = logOf(options.plan);
  }

  async openBase(): Promise<Replay> {
    const { host } = this.options.plan.catalog.folder;
    const replay = new Replay(host, this.draft, await this.placeBase(), this.steps);
    await replay.open();
    return replay;
  }

  async run(): Promise<LastRows> {
    const { plan, replica, onProgress } = this.options;
    const { base } = plan;
    const { last } = this.log;
    const replay = await this.openBase();
    const { superblock } = replay.parts;
    const head = base.state.words.slice(0, headerWords);
    let opWithStride = 0;
    let crowdedOp = 0;
    await this.log.walk(positionOf(base.state.words), (prepare, { op }) => {
      onProgress("replaying", op - base.op, last.op - base.op);
      head.set(prepare.words.subarray(0, headerWords));
      const strides = this.layout.stridesOf(headerMessageSize(head, 0));
      if (strides > 0 && op < opWithStride) crowdedOp = op;
      if (strides > 0) opWithStride = op + strides;
      return replay.execute(prepare);
    });
    // An undo divides ops, and two large parts in a row do not fit a compact journal. A checkpoint must cover them.
    const isCrowded = replica !== null && crowdedOp > superblock.checkpointOp;
    const endOp = isCrowded ? await padToCheckpoint(replay, head) : last.op;
    await replay.finish();
    if (replica === null) return replay.lastRows;
    if (!isCrowded) await this.writeJournal(superblock);
    await this.rewrite(superblock, (words) => {
      u64WriteNumber(words, word.commitMax, endOp);
      if (replica === "alone") words[word.replicaCount] = 1;
      // Separate runs of one undo must agree on its edition.
      if (plan.log !== undefined) words[word.history + 1]! ^= (last.checksum[0]! & editionMask) | 1;
    });
    const { path, resizeTo, format, isForAll = false } = this.options;
    const target = { path, op: endOp, replica: replica === "alone" ? 0 : replica, isForAll };
    if (resizeTo === undefined) await this.adopt(target.replica, endOp);
    else
      await resizeDraft(plan.catalog.folder.host, this.draft, {
        ...target,
        replicaCount: resizeTo,
        format,
        onProgress,
      });
    return replay.lastRows;
  }

  private async placeBase(): Promise<Superblock> {
    const { steps, layout } = this;
    const { plan, path, onProgress } = this.options;
    const { base, catalog } = plan;
    const place = { io: this.draft.quickIo, file: this.draft.file, release: ownRelease };
    await new OfflineFile(path, place.io, place.file).format(layout.options, onProgress);
    for (const [index, pack] of base.packs.entries()) {
      onProgress("copying", index, base.packs.length);
      for (const { address, bytes } of await readPack(catalog.folder, pack)) {
        this.draft.write(bytes, layout.blockAt(address));
      }
    }
    const superblock = new Superblock({ ...place, onFatal: steps.fail });
    const unreadable = await steps.wait<DataFileError | null>((done) => superblock.open(done));
    if (unreadable !== null) throw unreadable;
    await this.rewrite(superblock, (words) => {
      words.set(base.state.words, word.checkpoint);
      u64WriteNumber(words, word.commitMax, base.op);
      const { fileVersion } = formatLevel(plan.level)!;
      words[word.formatVersion] = Math.max(words[word.formatVersion]!, fileVersion);
      writeHistory(words, word.history, historyOf(catalog.identity));
    });
    return superblock;
  }

  private rewrite(superblock: Superblock, change: (words: Uint32Array) => void): Promise<void> {
    return this.steps.wait<void>((done) => superblock.rewrite(change, done));
  }

  private async writeJournal(superblock: Superblock): Promise<void> {
    const { steps, layout } = this;
    const { checkpointOp, checkpointHeader } = superblock;
    const io = this.draft.quickIo;
    const journal = new Journal({ io, file: this.draft.file, layout, onFatal: steps.fail });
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
    await this.log.walk(positionOf(checkpointHeader), ({ bytes }) => {
      buffer.bytes.set(bytes);
      return steps.wait<void>((done) => journal.writePrepare(buffer, done));
    });
    await steps.wait<void>((done) => journal.flush(done));
  }

  /** With real syncs. The first one makes everything before it durable. */
  private async adopt(replica: number, endOp: number): Promise<void> {
    const isUnique = this.options.isForAll === true || this.layout.options.replicaCount === 1;
    const copy = {
      io: this.draft.io,
      file: this.draft.file,
      release: ownRelease,
      endsSessions: true,
      nonce: isUnique ? this.options.plan.catalog.folder.host.randomWords(4) : undefined,
    };
    const log = await this.steps.wait<AdoptedLog | string>((done) =>
      adoptCopy({ ...copy, replica, fileId: this.draft.drawFileId() }, (error, adopted) =>
        done(adopted ?? error!),
      ),
    );
    if (typeof log === "string") throw new BackupError(`'${this.options.path}': ${log}`);
    if (log.op === endOp && !log.damaged) return;
    throw new BackupError(
      `'${this.options.path}' does not hold what was written to it; check its disk.`,
    );
  }
}
