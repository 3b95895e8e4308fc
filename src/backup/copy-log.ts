/**
 * Copies the committed log into segments, from whichever replica has the next op.
 *
 * If no replica that answers still has the next op, the backup has a gap. The log then starts again after a checkpoint
 * that provably continues it, and nothing from there on is restorable until there is a new base.
 *
 * Invariant: a save writes the head's note, the segment and the end in this order. `saved` and `end` change after that.
 */

import { u128Equal } from "../core/u128.ts";
import { BackupError } from "./backup-error.ts";
import type { LogStart } from "./continuity.ts";
import type { Backup } from "./identity.ts";
import { SegmentWriter, storeEnd } from "./log-files.ts";
import { type LogPart, LogReader } from "./log-reader.ts";
import { earlier, type Moment, type Stored, type StoredMoment } from "./names.ts";
import { type Head, storeHead } from "./notes.ts";
import type { Position } from "./prepares.ts";
import type { BackupLink, ReplicaReport } from "./replicas.ts";
import { removeStored, statStored } from "./stored-files.ts";

export interface LogCopyOptions {
  readonly backup: Backup;
  /** The replicas that answer and have the backup's identity, in the order of preference. */
  readonly sources: () => readonly ReplicaReport[];
  /** Whether a further replica is only late. It may have the next op. */
  readonly awaitsReplica: () => boolean;
  /** A checkpoint after the head that continues it, with the witness that proved it. Null: try again. */
  readonly bridge: (head: Head | null) => Promise<Head | null>;
  readonly onWritten: (bytes: number) => void;
  /** The ops after this end are lost to the backup. Its log continues after `restartOp`. */
  readonly onGap: (end: Moment, restartOp: number) => void;
}

export class LogCopy {
  /** The last op that is durable, and the latest end. Null from a gap until the next save. */
  saved: Position | null = null;
  end: StoredMoment | null = null;
  gaps = 0;
  /** A replica has served this log since the last gap. */
  isFlowing = false;
  /** Since when no replica can supply the next op, although none has a later checkpoint. */
  stuckSinceMs: number | null = null;
  private head: Head | null = null;
  private notedHead: Head | null = null;
  private reader: LogReader | null = null;
  private readonly writer: SegmentWriter;
  /** The replicas that could not supply the next op. */
  private readonly lacking = new Set<BackupLink>();
  /** From replicas that have the next op, but whose journal is busy or hangs. Each moves on to another replica. */
  private emptyAnswers = 0;

  /** @param notes - The notes of earlier heads, which the next one replaces. */
  constructor(
    private readonly options: LogCopyOptions,
    start: LogStart | null,
    private notes: readonly Stored[],
  ) {
    this.writer = new SegmentWriter(options.backup);
    if (start === null) return;
    this.startAfter(start.head);
    this.saved = start.head;
    this.end = start.end;
  }

  /** The last op that was received; −1 until the log has started. */
  get op(): number {
    return this.head?.op ?? -1;
  }

  /** The highest op that the ledger is known to have committed. */
  get opCommitted(): number {
    return Math.max(this.op, this.head?.witness?.op ?? -1);
  }

  get isFull(): boolean {
    return this.writer.isFull;
  }

  /** Whether that replica has executed exactly as many ops as the backup has, but others. */
  differsFrom({ commit, commitChecksum }: ReplicaReport): boolean {
    const { head } = this;
    return head?.op === commit && !u128Equal(head.checksum, 0, commitChecksum, 0);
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
    if (this.reader === null || untried.length === 0) return this.restart(sources);
    // Reports are older than the replicas, so one that is not known to be ahead may be so by now.
    const ahead = untried.filter(({ commit }) => commit > this.op);
    const { link, commit } = ahead[this.emptyAnswers % ahead.length] ?? untried[0]!;
    const part = await this.reader.read(link);
    if (part === null) return false;
    // Once one replica has overwritten the op, another that has not even executed it is too far behind to wait for.
    if (part === "gone" || (part.isEmpty && commit <= this.op && this.lacking.size > 0)) {
      this.lacking.add(link);
      return true;
    }
    await this.take(part);
    if (part.isEmpty && commit > this.op) {
      this.emptyAnswers += 1;
      this.stuckSinceMs ??= this.options.backup.folder.host.monotonicMs();
      return false;
    }
    this.lacking.clear();
    this.emptyAnswers = part.isFull ? this.emptyAnswers : 0;
    this.stuckSinceMs = null;
    return part.isFull || commit > this.op;
  }

  private async take({ prepares, first, last, witness }: LogPart): Promise<void> {
    const head = this.head!;
    this.isFlowing = true;
    if (last !== null) {
      await this.writer.append(prepares, first, last);
      this.options.onWritten(prepares.length);
      this.head = { ...last, witness, isRefused: false };
    } else if (witness !== null && (head.isRefused || witness.op > (head.witness?.op ?? -1))) {
      this.head = { ...head, witness, isRefused: false };
    }
  }

  private async restart(sources: readonly ReplicaReport[]): Promise<boolean> {
    const { backup, awaitsReplica, bridge, onGap } = this.options;
    const { head } = this;
    this.lacking.clear();
    if (head !== null && awaitsReplica()) return false;
    // The reports are old, or the journals have lost an op above their checkpoint.
    if (sources.every(({ checkpointOp }) => checkpointOp <= this.op)) {
      this.stuckSinceMs ??= backup.folder.host.monotonicMs();
      return false;
    }
    if (head?.isRefused) {
      throw new BackupError(
        `'${backup.folder.path}' has refused a cluster with another log, and this cluster no longer has the op that ` +
          "would tell them apart. Keep this folder for the earlier ledger, and back up into a new one.",
      );
    }
    this.stuckSinceMs = null;
    await this.save(null);
    this.isFlowing = false;
    const next = await bridge(head);
    if (next === null) return false;
    await this.save(null, true);
    if (this.end !== null) {
      this.gaps += 1;
      onGap(this.end, next.op);
    }
    this.startAfter(next);
    return true;
  }

  private startAfter(head: Head): void {
    this.head = head;
    this.reader = new LogReader(this.options.backup, head.op, head.checksum);
    this.saved = null;
    this.end = null;
  }

  /**
   * Makes everything durable that was received, and writes an end for it.
   * @param claim - No op after its own has a timestamp up to its time.
   */
  async save(claim: Moment | null, isGap = false): Promise<void> {
    const { backup } = this.options;
    const { folder } = backup;
    const { head, end } = this;
    if (head === null || (this.saved === null && !this.isFlowing)) return;
    // A witness from before a gap says nothing about the ops after it.
    await this.note((head.witness?.op ?? head.op) < head.op ? { ...head, witness: null } : head);
    await this.writer.close();
    // A new claim replaces the old one even if it is earlier: the clock behind the old one was wrong then.
    const before = end?.op === head.op ? end.time : -1n;
    const claimed = claim !== null && claim.op <= head.op ? claim.time : before;
    let time = earlier(folder.host.nowNs(), claimed);
    if (time < head.time) time = head.time;
    if (time === before && !isGap && statStored(folder, end!.name) !== null) return;
    this.end = await storeEnd(backup, head, time, isGap);
    this.saved = head;
    if (end !== null && end.name !== this.end.name) await removeStored(folder, end.name);
  }

  /** Keeps what was received, and remembers that a cluster has contradicted it. */
  async refuse(): Promise<void> {
    if (this.head === null) return;
    this.head = { ...this.head, isRefused: true };
    this.isFlowing = true;
    await this.save(null);
  }

  private async note(head: Head): Promise<void> {
    const { backup } = this.options;
    this.head = head;
    if (head === this.notedHead && statStored(backup.folder, this.notes[0]!.name) !== null) return;
    const note = await storeHead(backup, head);
    for (const { name } of this.notes)
      if (name !== note.name) await removeStored(backup.folder, name);
    this.notes = [note];
    this.notedHead = head;
  }

  discard(): Promise<void> {
    return this.writer.discard();
  }
}
