/**
 * Reads the committed log from replicas, from some op on. Committed prepares are the same bytes on every replica, so
 * it can change replicas in the middle of one.
 *
 * Invariant: every prepare is verified, and continues the one before it.
 */
import { headerSize, messageBodySizeMax, messageSizeMax } from "../core/limits.ts";
import { u64ReadNumber, u128Equal } from "../core/u128.ts";
import { type Memory, scratchMemory } from "../wal/headers.ts";
import { backupHeader, Outcome, Topic } from "../wire/backup-message.ts";
import { prepareHeader } from "../wire/header.ts";
import { BackupError } from "./backup-error.ts";
import { Diverged } from "./continuity.ts";
import { type Backup, formatOf } from "./identity.ts";
import { readLastRows } from "./last-rows.ts";
import type { Witness } from "./notes.ts";
import { InvalidPrepare, type Position, PrepareSplitter, positionOf } from "./prepares.ts";
import { answerHistory, type BackupLink, outcomeOf } from "./replicas.ts";

export interface LogPart {
  /** The prepares that the answer has completed, from op `first` to `last`. Valid until the next read. */
  readonly prepares: Uint8Array;
  readonly first: number;
  readonly last: Position | null;
  readonly isEmpty: boolean;
  readonly isFull: boolean;
  /** Only if the answer shows that the replica has this very log. */
  readonly witness: Witness | null;
}

export class LogReader {
  private readonly splitter: PrepareSplitter;
  /** One each, because an answer that was given up may still arrive. */
  private readonly rooms = new Map<BackupLink, Memory>();
  private readonly whole = new Uint8Array(2 * messageSizeMax);

  /** Reads the ops after `op`, whose checksum may be unknown. */
  constructor(
    private readonly backup: Backup,
    private op: number,
    private checksum: Uint32Array | null,
    private readonly opMax = Number.POSITIVE_INFINITY,
  ) {
    this.splitter = new PrepareSplitter(formatOf(backup.identity).cluster);
  }

  /**
   * Asks one question. Null: no answer. "gone": the replica no longer has the op.
   * @throws {BackupError}
   */
  async read(link: BackupLink): Promise<LogPart | "gone" | null> {
    const room = this.rooms.get(link) ?? scratchMemory(messageSizeMax);
    this.rooms.set(link, room);
    const first = this.op + 1;
    const question = {
      topic: Topic.log,
      op: first,
      offset: this.splitter.filled,
      wantsWitness: true,
    };
    const answer = await link.ask(question, room);
    if (answer === null || answerHistory(answer) !== this.backup.identity.history) return null;
    if (outcomeOf(answer) !== Outcome.ok) return "gone";
    const body = answer.bytes.subarray(headerSize);
    const { size, last } = this.take(body, link);
    return {
      prepares: this.whole.subarray(0, size),
      first,
      last,
      isEmpty: body.length === 0,
      isFull: body.length === messageBodySizeMax,
      witness: this.witnessOf(answer, last !== null),
    };
  }

  private take(body: Uint8Array, link: BackupLink): { size: number; last: Position | null } {
    let last: Position | null = null;
    let size = 0;
    try {
      for (const { bytes, words } of this.splitter.split(body)) {
        last = positionOf(words);
        if (last.op !== this.op + 1) throw new InvalidPrepare();
        if (
          this.checksum !== null &&
          !u128Equal(words, prepareHeader.word.parent, this.checksum, 0)
        ) {
          throw new Diverged(this.backup.folder);
        }
        this.whole.set(bytes, size);
        size += bytes.length;
        this.op = last.op;
        this.checksum = last.checksum;
        if (last.op === this.opMax) break;
      }
    } catch (error) {
      if (!(error instanceof InvalidPrepare)) throw error;
      throw new BackupError(
        `${link.name} sent an op that is invalid for this release; run the backup with the release of the replicas.`,
      );
    }
    return { size, last };
  }

  private witnessOf({ words }: Memory, hasContinued: boolean): Witness | null {
    const { word } = backupHeader;
    const op = u64ReadNumber(words, word.op);
    if (words[word.offset] !== 1 || !Number.isSafeInteger(op) || this.checksum === null)
      return null;
    const isOurs =
      op === this.op ? u128Equal(words, word.hold, this.checksum, 0) : hasContinued && op > this.op;
    if (!isOurs) return null;
    return {
      op,
      checksum: words.slice(word.hold, word.hold + 4),
      rows: readLastRows(words, word.lastRows),
    };
  }
}
