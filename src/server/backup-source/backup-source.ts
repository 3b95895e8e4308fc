/**
 * A replica's side of online backups: it answers their questions (wire/backup-message.ts) from the spool, the journal
 * and a held checkpoint. Backups change nothing that is replicated, but a raise waits for them (backup-levels.ts).
 *
 * Invariants:
 * - Until a backup asks, nothing is allocated and no op is copied, unless the operator asked for a spool.
 * - The spool then stays until `rest`, because a backup that runs from a timer may return after any time.
 * - Answers have their own messages. A backup that does not read delays only other backups.
 * - One checkpoint is held at a time, and only while its backup keeps asking.
 */
import { type Message, MessagePool } from "../../bus/message-pool.ts";
import type { ReplicaParts } from "../../consensus/open-replica.ts";
import { Status } from "../../consensus/replica.ts";
import { assert } from "../../core/assert.ts";
import { blockSize, headerSize, headerWords, messageSizeMax } from "../../core/limits.ts";
import type { LogProblem } from "../../core/log.ts";
import { u64ReadNumber, u64WriteNumber, u128Equal } from "../../core/u128.ts";
import type { FileHandle, FileIo, IoBuffer, Time } from "../../io/io.ts";
import { DataFileLayout } from "../../wal/data-file.ts";
import { headerOp, type Memory } from "../../wal/headers.ts";
import { writeHistory } from "../../wal/history.ts";
import {
  backupHeader,
  beginBackupAnswer,
  blocksAt,
  lastRowsWords,
  levelMaxAskedBit,
  Outcome,
  stateBody,
  Topic,
} from "../../wire/backup-message.ts";
import { sealHeader } from "../../wire/build.ts";
import { frame } from "../../wire/header.ts";
import type { ServerOptions } from "../server-options.ts";
import { BackupLevels } from "./backup-levels.ts";
import { HeldCheckpoint, lanesBytes } from "./held-checkpoint.ts";
import { LogReads, logGone } from "./log-reads.ts";
import { openSideFile, type SideFile, SideFileError } from "./side-file.ts";
import { Spool } from "./spool.ts";

/** A hold ends this long after its last question. Ticks of 10 ms: 30 s. */
export const holdTicks = 3000;

/** Between two warnings that the spool has no memory. Ticks: an hour. */
const warningTicks = 360_000;

/** A running backup repeats its restorable time well within this. Ticks: 2 s. */
const reportTicks = 200;

export interface BackupSourceOptions {
  readonly io: FileIo;
  readonly file: FileHandle;
  readonly time: Time;
  readonly spoolBytes: number;
  /** Spool from the start, so that a restart under load leaves no gap. */
  readonly spoolsAlways: boolean;
  readonly openSideFile: () => SideFile;
  readonly warn: LogProblem;
}

/** The message is valid during the call; take a reference to keep it. */
export type SendAnswer = (answer: Message) => void;

interface Asked {
  readonly tag: number;
  readonly topic: number;
  readonly wantsWitness: boolean;
  readonly send: SendAnswer;
}

interface Hold {
  readonly id: Uint32Array;
  readonly state: Uint32Array;
  readonly blocks: HeldCheckpoint;
  untilTick: number;
}

/** What the first question allocates. */
interface Serving {
  readonly pool: MessagePool;
  readonly log: LogReads;
  readonly lanes: IoBuffer;
}

const { word } = backupHeader;

/** The spool's size unless the operator gives one. Bytes. */
const spoolBytesDefault = 256 * 2 ** 20;
const spoolBytesDevelopment = 32 * 2 ** 20;

export function backupSourceOf(
  { backupSpoolBytes, development, directIo, path }: ServerOptions,
  replica: Pick<BackupSourceOptions, "io" | "file" | "time" | "warn">,
): BackupSource {
  return new BackupSource({
    ...replica,
    spoolBytes: backupSpoolBytes ?? (development ? spoolBytesDevelopment : spoolBytesDefault),
    spoolsAlways: backupSpoolBytes !== undefined,
    openSideFile: () => openSideFile(path, directIo),
  });
}

export class BackupSource {
  /** The replica must write through this, so that held blocks are copied first. */
  readonly files: FileIo;
  /** The latest restorable time that a backup has reported. Seconds since 1970; null: none has. */
  restorableS: number | null = null;
  readonly levels: BackupLevels;
  private parts: ReplicaParts | null = null;
  private serving: Serving | null = null;
  private spool: Spool | null = null;
  private nextWarningTick = 0;
  private hold: Hold | null = null;
  private ticks = 0;
  /** The ledger's last rows after `lastRowsOp`. Its own state may be ahead, with an op that is not durable yet. */
  private readonly lastRows = new Uint32Array(lastRowsWords);
  private lastRowsOp = -1;
  private restorableUntilTick = 0;
  private readonly wall = new Uint32Array(2);

  constructor(private readonly options: BackupSourceOptions) {
    const { io } = options;
    this.levels = new BackupLevels(options.warn);
    this.files = {
      allocate: io.allocate.bind(io),
      read: io.read.bind(io),
      sync: io.sync.bind(io),
      write: (completion, file, buffer, bufferAt, length, fileAt, durable) => {
        const blocks = this.hold?.blocks;
        if (blocks === undefined || !blocks.protects(fileAt, length)) {
          io.write(completion, file, buffer, bufferAt, length, fileAt, durable);
          return;
        }
        assert(!completion.busy, "a completion is for one operation at a time");
        completion.busy = true;
        blocks.writeLater(fileAt, length, () => {
          completion.busy = false;
          io.write(completion, file, buffer, bufferAt, length, fileAt, durable);
        });
      },
    };
    if (options.spoolsAlways) this.keepSpool();
  }

  /** The replica has opened. Earlier questions get no answer. */
  serve(parts: ReplicaParts): void {
    this.parts = parts;
  }

  /** For `ReplicaOptions.onCommitted`. */
  readonly onCommitted = ({ bytes, words }: Message): void => {
    this.spool?.append(headerOp(words, 0), bytes, words[frame.word.size]!);
    this.noteLastRows();
  };

  /** Only between ops. */
  private noteLastRows(): void {
    const { parts } = this;
    if (parts === null) return;
    parts.stateMachine.copyLastRows(this.lastRows, 0);
    this.lastRowsOp = parts.replica.commitMin;
  }

  private writeWitness(words: Uint32Array): void {
    const { replica } = this.parts!;
    if (replica.stateOpen && replica.execution.idle) this.noteLastRows();
    if (this.lastRowsOp !== replica.commitMin) return;
    words[word.offset] = 1;
    u64WriteNumber(words, word.op, replica.commitMin);
    words.set(replica.executedChecksum, word.hold);
    words.set(this.lastRows, word.lastRows);
  }

  /** Every 10 ms. */
  tick(): void {
    this.ticks += 1;
    this.levels.tick();
    if (this.hold !== null && this.ticks > this.hold.untilTick) this.hold.blocks.end();
  }

  /** No backup is expected any more. */
  rest(): void {
    this.hold?.blocks.end();
    if (!this.options.spoolsAlways) this.spool = null;
  }

  private keepSpool(): void {
    if (this.spool !== null) return;
    try {
      this.spool = new Spool(this.options.spoolBytes);
    } catch (error) {
      if (!(error instanceof RangeError)) throw error;
      if (this.ticks < this.nextWarningTick) return;
      this.nextWarningTick = this.ticks + warningTicks;
      this.options.warn("no memory for the backup spool; lower --backup-spool", "memory_low");
    }
  }

  /**
   * @param question - Its header rules hold. It is valid only during the call.
   * @returns False if there will be no answer. The backup then asks again.
   */
  onQuestion({ words }: Memory, send: SendAnswer): boolean {
    const { parts } = this;
    if (words[word.outcome] !== 0) return false;
    const topic = words[word.topic]!;
    if (topic === Topic.state) {
      const stated = Math.min(words[word.offset]!, 0xff);
      if (!this.levels.onQuestion(stated, parts?.replica.levels.level ?? 0)) return false;
    }
    if (parts === null || parts.replica.status === Status.stopped) return false;
    this.serving ??= this.allocate(parts);
    this.keepSpool();
    const wantsWitness = topic === Topic.log && words[word.hold] === 1;
    const asked = { tag: words[word.tag]!, topic, wantsWitness, send };
    const isLarge = asked.topic === Topic.log || asked.topic === Topic.blocks;
    const message = this.serving.pool.get(isLarge ? messageSizeMax : headerSize);
    if (message !== null) this.dispatch(asked, message, words);
    return message !== null;
  }

  private dispatch(asked: Asked, message: Message, words: Uint32Array): void {
    const { hold } = this;
    const own = hold !== null && !hold.blocks.ended && u128Equal(hold.id, 0, words, word.hold);
    if (own) hold.untilTick = this.ticks + holdTicks;
    switch (asked.topic) {
      case Topic.state:
        this.answerState(asked, message, words);
        return;
      case Topic.log:
        this.answerLog(asked, message, words);
        return;
      case Topic.hold:
        this.answerHold(asked, message, own ? hold : this.beginHold(words));
        return;
      case Topic.blocks:
        if (own) this.answerBlocks(asked, message, words, hold.blocks);
        else this.answer(asked, message, Outcome.gone);
        return;
      default:
        if (own) hold.blocks.end();
        this.answer(asked, message, Outcome.ok);
    }
  }

  private allocate({ superblock, replica }: ReplicaParts): Serving {
    const { io, file } = this.options;
    const layout = new DataFileLayout(superblock.formatOptions);
    return {
      pool: new MessagePool((sizeBytes) => io.allocate(sizeBytes), { small: 16, large: 6 }),
      log: new LogReads(io, file, layout, replica, () => this.spool),
      lanes: io.allocate(lanesBytes),
    };
  }

  private answerState(asked: Asked, message: Message, question: Uint32Array): void {
    const { replica, superblock } = this.parts!;
    const format = superblock.formatOptions;
    const { words } = message;
    const at = stateBody.word;
    this.noteRestorable(u64ReadNumber(question, word.restorable) / 1e9);
    words.fill(0, headerWords, headerWords + stateBody.size / 4);
    u64WriteNumber(words, at.op, replica.op);
    u64WriteNumber(words, at.commit, replica.commitMin);
    u64WriteNumber(words, at.checkpointOp, superblock.checkpointOp);
    if (replica.isNormalPrimary) this.claimTime(words, at.time);
    words[at.view] = replica.view;
    words[at.normal] = replica.status === Status.normal ? 1 : 0;
    words[at.replicaCount] = format.replicaCount;
    words[at.slotCount] = format.slotCount;
    words[at.checkpointInterval] = format.checkpointInterval;
    words[at.barOps] = format.barOps;
    words[at.clientsMax] = format.clientsMax;
    const isHeldAlone = format.replicaCount === 1 && superblock.levelMax !== 0;
    words[at.levelMax] = superblock.levelMax | (isHeldAlone ? levelMaxAskedBit : 0);
    words.set(replica.executedChecksum, at.commitChecksum);
    words.set(superblock.fileId, at.fileId);
    words[at.level] = replica.levels.level;
    words[at.isFirstFile] = superblock.replacement ? 0 : 1;
    this.answer(asked, message, Outcome.ok, stateBody.size);
  }

  /**
   * A pulse that is due, or that an op in the pipeline makes due, continues the last timestamp instead of the clock. So
   * may a request that has waited for pulses.
   */
  private claimTime(words: Uint32Array, at: number): void {
    const { replica, stateMachine } = this.parts!;
    const last = replica.lastTimestamp;
    const mayContinue =
      !replica.primary.isIdle ||
      stateMachine.hasBacklog ||
      stateMachine.pulseDue(last[0]!, last[1]!);
    if (mayContinue) words.set(last, at);
    else replica.clock.wallNs(words, at);
  }

  /**
   * Of several running backups the latest time counts, but only while that backup repeats it: it may lose its files.
   * A time in the future would mute the alert.
   */
  private noteRestorable(seconds: number): void {
    this.options.time.wallNs(this.wall, 0);
    const nowS = u64ReadNumber(this.wall, 0) / 1e9;
    if (seconds < (this.restorableS ?? 0) && this.ticks < this.restorableUntilTick) return;
    this.restorableS = Math.min(seconds, nowS);
    this.restorableUntilTick = this.ticks + reportTicks;
  }

  private answerLog(asked: Asked, message: Message, question: Uint32Array): void {
    const op = u64ReadNumber(question, word.op);
    const body = message.bytes.subarray(headerSize, messageSizeMax);
    this.serving!.log.read(op, question[word.offset]!, body, (length) => {
      if (length === logGone) this.answer(asked, message, Outcome.gone);
      else this.answer(asked, message, Outcome.ok, length);
    });
  }

  private answerHold(asked: Asked, message: Message, hold: Hold | null): void {
    if (hold !== null) message.words.set(hold.state, headerWords);
    this.answer(asked, message, hold === null ? Outcome.later : Outcome.ok, hold?.state.byteLength);
  }

  /** No write in flight goes to a block of the durable checkpoint, except a repair with the same content. */
  private beginHold(question: Uint32Array): Hold | null {
    const { io, file, warn } = this.options;
    const { superblock, storage } = this.parts!;
    const before = this.hold?.blocks;
    if (superblock.syncing || (before !== undefined && !(before.ended && before.isQuiet))) {
      return null;
    }
    const onFailed = (why: string): void =>
      warn(`a backup cannot copy a checkpoint, because ${why}`, "backup_copy_failed");
    let side: SideFile;
    try {
      side = this.options.openSideFile();
    } catch (error) {
      if (!(error instanceof SideFileError)) throw error;
      onFailed(error.message);
      return null;
    }
    const { gridAt } = new DataFileLayout(superblock.formatOptions);
    const held = storage.grid.freeSet.copyAcquired();
    const buffer = this.serving!.lanes;
    this.hold = {
      id: question.slice(word.hold, word.hold + 4),
      state: superblock.checkpointState.slice(),
      blocks: new HeldCheckpoint({ io, file, gridAt, held, side, buffer, onFailed }),
      untilTick: this.ticks + holdTicks,
    };
    return this.hold;
  }

  private answerBlocks(
    asked: Asked,
    message: Message,
    question: Uint32Array,
    blocks: HeldCheckpoint,
  ): void {
    const count = (question[frame.word.size]! - headerSize) / 4;
    let reading = count;
    message.bytes.fill(0, headerSize, blocksAt);
    for (let index = 0; index < count; index += 1) {
      const at = blocksAt + index * blockSize;
      blocks.read(question[headerWords + index]!, message.buffer, at, (read) => {
        // The backup finds that the checksum is wrong, and names the block.
        if (!read) message.bytes.fill(0, at, at + blockSize);
        reading -= 1;
        if (reading > 0) return;
        if (blocks.ended) this.answer(asked, message, Outcome.gone);
        else this.answer(asked, message, Outcome.ok, blocksAt - headerSize + count * blockSize);
      });
    }
  }

  private answer(asked: Asked, message: Message, outcome: Outcome, bodySize = 0): void {
    const { replica, superblock } = this.parts!;
    beginBackupAnswer(message, replica.cluster, replica.replica, asked, outcome, bodySize);
    writeHistory(message.words, word.history, superblock.history);
    if (asked.wantsWitness) this.writeWitness(message.words);
    sealHeader(message.bytes, message.words, 0);
    asked.send(message);
    message.pool.unref(message);
  }
}
