/**
 * Copies the committed log into segments, from whichever replica has the next op. Committed prepares are the same bytes
 * on every replica, so it can change replicas in the middle of one.
 *
 * If no replica that answers still has the next op, the backup has a gap. The log then starts again after the cluster's
 * latest checkpoint, and nothing from there on is restorable until there is a new base.
 *
 * Invariants:
 * - Every prepare is verified, and continues the one before it, unless it is the first after a gap.
 * - `end` changes only after the files that lead up to it are durable.
 */

import { headerSize, messageBodySizeMax, messageSizeMax } from "../core/limits.ts";
import { u128Equal } from "../core/u128.ts";
import { scratchMemory } from "../wal/headers.ts";
import { Outcome, Topic } from "../wire/backup-message.ts";
import { BackupError } from "./backup-error.ts";
import type { Folder } from "./host.ts";
import { formatOf, type Identity } from "./identity.ts";
import { SegmentWriter, storeEnd } from "./log-files.ts";
import { earlier, type Moment, type StoredMoment } from "./names.ts";
import { follows, InvalidPrepare, type Position, PrepareSplitter, positionOf } from "./prepares.ts";
import { answerHistory, type BackupLink, outcomeOf, type ReplicaReport } from "./replicas.ts";
import { removeStored } from "./stored-files.ts";

export interface LogCopyOptions {
  readonly folder: Folder;
  readonly identity: Identity;
  /** The replicas that answer and have the backup's identity, in the order of preference. */
  readonly sources: () => readonly ReplicaReport[];
  readonly onWritten: (bytes: number) => void;
  /** The ops after this end are lost to the backup. Its log continues after `restartOp`. */
  readonly onGap: (end: Moment, restartOp: number) => void;
}

/** Where the log of an earlier process ended. */
export interface LogStart {
  /** The op before the first of its consecutive prepares. */
  readonly runStart: number;
  readonly last: Position;
  readonly end: StoredMoment | null;
}

export class LogCopy {
  /** The op before the first of the consecutive prepares; −1 until the log has started. */
  runStart = -1;
  /** The last op that was received, or `runStart`. */
  op = -1;
  /** The latest end since `runStart`. */
  end: StoredMoment | null = null;
  /** Since when no replica can supply the next op, although none has a later checkpoint. */
  stuckSinceMs: number | null = null;
  /** Null after a gap, until there is a prepare or a base. */
  private last: Position | null = null;
  private readonly splitter: PrepareSplitter;
  private readonly writer: SegmentWriter;
  private readonly room = scratchMemory(messageSizeMax);
  /** The prepares that one answer completes. */
  private readonly whole = new Uint8Array(2 * messageSizeMax);
  /** The replicas that could not supply the next op. */
  private readonly lacking = new Set<BackupLink>();

  constructor(
    private readonly options: LogCopyOptions,
    start: LogStart | null,
  ) {
    this.splitter = new PrepareSplitter(formatOf(options.identity).cluster);
    this.writer = new SegmentWriter(options.folder);
    if (start === null) return;
    this.runStart = start.runStart;
    this.op = start.last.op;
    this.last = start.last;
    this.end = start.end;
  }

  get isFull(): boolean {
    return this.writer.isFull;
  }

  /** Whether that replica has executed exactly as many ops as the backup has, but others. */
  differsFrom({ commit, commitChecksum }: ReplicaReport): boolean {
    const { last } = this;
    return last?.op === commit && !u128Equal(last.checksum, 0, commitChecksum, 0);
  }

  /**
   * Asks one question.
   * @returns Whether more is probably waiting.
   * @throws {BackupError}
   */
  async step(): Promise<boolean> {
    const sources = this.options.sources();
    if (sources.length === 0) return false;
    const untried = sources.filter(({ link }) => !this.lacking.has(link));
    if (this.runStart === -1 || untried.length === 0) return this.restart(sources);
    // Reports are older than the replicas, so one that is not known to be ahead may be so by now.
    const { link, commit } = untried.find(({ commit }) => commit > this.op) ?? untried[0]!;
    const question = { topic: Topic.log, op: this.op + 1, offset: this.splitter.filled };
    const answer = await link.ask(question, this.room);
    if (answer === null || answerHistory(answer) !== this.options.identity.history) return false;
    const body = answer.bytes.subarray(headerSize);
    // Once one replica has overwritten the op, another that has not even executed it is too far behind to wait for.
    const isBehind = body.length === 0 && commit <= this.op && this.lacking.size > 0;
    if (outcomeOf(answer) !== Outcome.ok || isBehind) {
      this.lacking.add(link);
      return true;
    }
    if (body.length === 0) return false;
    this.lacking.clear();
    this.stuckSinceMs = null;
    await this.take(body, link);
    return body.length === messageBodySizeMax || commit > this.op;
  }

  private async take(body: Uint8Array, link: BackupLink): Promise<void> {
    const first = this.op + 1;
    const { whole } = this;
    let { last } = this;
    let size = 0;
    try {
      for (const { bytes, words } of this.splitter.split(body)) {
        const position = positionOf(words);
        if (position.op !== (last?.op ?? this.op) + 1) throw new InvalidPrepare();
        if (last !== null && !follows(words, last)) throw divergedError(this.options.folder);
        whole.set(bytes, size);
        size += bytes.length;
        last = position;
      }
    } catch (error) {
      if (!(error instanceof InvalidPrepare)) throw error;
      throw new BackupError(
        `${link.name} sent an op that is invalid for this release; run the backup with the release of the replicas.`,
      );
    }
    if (last === null || size === 0) return;
    await this.writer.append(whole.subarray(0, size), first, last);
    this.options.onWritten(size);
    this.last = last;
    this.op = last.op;
  }

  private async restart(sources: readonly ReplicaReport[]): Promise<boolean> {
    const checkpointOp = Math.max(...sources.map((source) => source.checkpointOp));
    this.lacking.clear();
    // The reports are old, or the journals have lost an op above their checkpoint.
    if (checkpointOp <= this.op) {
      this.stuckSinceMs ??= this.options.folder.host.monotonicMs();
      return false;
    }
    this.stuckSinceMs = null;
    await this.save(null, true);
    if (this.end !== null) this.options.onGap(this.end, checkpointOp);
    this.runStart = checkpointOp;
    this.op = checkpointOp;
    this.last = null;
    this.end = null;
    this.splitter.filled = 0;
    return true;
  }

  /** A stored base with no prepare before it says what the first one must continue. */
  noteBase(base: Position): void {
    if (base.op === this.op) this.last ??= base;
  }

  /**
   * Makes everything durable that was received, and writes an end for it.
   * @param claim - No op after its own has a timestamp up to its time.
   */
  async save(claim: Moment | null, isGap = false): Promise<void> {
    const { folder } = this.options;
    const { last, end } = this;
    if (last === null) return;
    await this.writer.close();
    // A new claim replaces the old one even if it is earlier: the clock behind the old one was wrong then.
    const before = end?.op === last.op ? end.time : 0n;
    const claimed = claim !== null && claim.op <= last.op ? claim.time : before;
    let time = earlier(folder.host.nowNs(), claimed);
    if (time < last.time) time = last.time;
    if (time === before && !isGap) return;
    this.end = await storeEnd(folder, last, time, isGap);
    if (end !== null && end.name !== this.end.name) await removeStored(folder, end.name);
  }

  discard(): Promise<void> {
    return this.writer.discard();
  }
}

export function divergedError(folder: Folder): BackupError {
  return new BackupError(
    `the cluster's log does not continue the one in '${folder.path}': its data files were replaced or ` +
      "formatted again. Keep this folder for the earlier books, and back up into a new one.",
  );
}
