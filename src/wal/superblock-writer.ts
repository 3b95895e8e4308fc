/**
 * Writes a superblock to its copies, one after the other and each durably, and reads all copies back together.
 *
 *   write ─▶ … ─▶ read back all ─┬─ 4 hold it ──────────────────────────────────────▶ written
 *                                ├─ 3: the bad one is written once more, and told ─▶ written
 *                                └─ fewer: the disk cannot be trusted
 *
 * Invariants:
 * - A write that failed is never repeated: what the sectors hold is unknown, the replica must stop. One that
 *   succeeded and does not read back is repeated once, while three other copies hold the same.
 * - No copy keeps a newer superblock than the one that was written: `open` may have decided against it, and a
 *   later start must not come back to it.
 * - A copy that stays bad is named once, not with every update.
 */

import { assert } from "../core/assert.ts";
import { u128Equal } from "../core/u128.ts";
import { Completion, type FileHandle, type FileIo, type IoBuffer } from "../io/io.ts";
import { writeFailureText } from "../io/write-failure.ts";
import { superblockCopies, superblockCopySize, superblockCopySpacing } from "./data-file.ts";
import {
  CopyFault,
  checkSuperblockCopy,
  copyFaultText,
  copyWords,
  sealSuperblock,
  superblockSequence,
} from "./superblock-layout.ts";
import { superblockUpdateQuorum } from "./superblock-quorum.ts";

interface SuperblockWriterOptions {
  readonly io: FileIo;
  readonly file: FileHandle;
  /** For the operator: a copy has gone bad, was mended, or is good again. */
  readonly warn: (text: string) => void;
  /** A write failed, or too few copies verified: stop the replica. Nothing is called back afterwards. */
  readonly onFatal: (text: string) => void;
}

const allCopies: readonly number[] = Array.from({ length: superblockCopies }, (_, copy) => copy);

const Phase = { idle: 0, writing: 1, reading: 2, mending: 3, checking: 4 } as const;

export class SuperblockWriter {
  /** What is written; resealed for each copy. Not to be changed while `busy`. */
  readonly next: IoBuffer;
  /** The writes and rounds of reads that have begun. One follows the other. */
  steps = 0;
  /** Has a place for each copy. */
  private readonly readBack: IoBuffer;
  private readonly completion: Completion;
  private readonly reads: readonly Completion[];
  private readsInFlight = 0;
  private phase: number = Phase.idle;
  /** Copies to write now, in order. */
  private targets: readonly number[] = allCopies;
  /** Index in `targets` while writing; the copy while mending. */
  private at = 0;
  /** What is wrong with each copy, as it was read back last; null: it holds what was written. */
  private readonly faults = new Array<string | null>(superblockCopies).fill(null);
  /** Copies that were bad before this write, and named then. */
  private readonly named = new Array<boolean>(superblockCopies).fill(false);
  private onWritten: (() => void) | null = null;

  constructor(private readonly options: SuperblockWriterOptions) {
    this.next = options.io.allocate(superblockCopySize);
    this.readBack = options.io.allocate(superblockCopies * superblockCopySize);
    this.completion = new Completion(() => this.onWrite());
    this.reads = allCopies.map((copy) => new Completion(() => this.onRead(copy)));
  }

  get busy(): boolean {
    return this.phase !== Phase.idle;
  }

  /** Copies that held what was written when they were read back last. */
  get copiesGood(): number {
    let good = 0;
    for (const fault of this.faults) if (fault === null) good += 1;
    return good;
  }

  /** The first of the others, or −1. */
  get badCopy(): number {
    return this.faults.findIndex((fault) => fault !== null);
  }

  /** Writes `next` to all copies. */
  write(onWritten: () => void): void {
    this.start(allCopies, onWritten);
  }

  /** Writes `next` to the copies that do not hold it, in this order. Bad ones are mended by that, or not at all. */
  rewrite(targets: readonly number[], onWritten: () => void): void {
    this.start(targets, onWritten);
  }

  private start(targets: readonly number[], onWritten: () => void): void {
    assert(!this.busy, "one write at a time");
    this.targets = targets;
    this.onWritten = onWritten;
    this.phase = Phase.writing;
    this.at = 0;
    this.writeCopy(targets[0]!);
  }

  private writeCopy(copy: number): void {
    const { io, file } = this.options;
    sealSuperblock(this.next, copy);
    this.steps += 1;
    const fileAt = copy * superblockCopySpacing;
    io.write(this.completion, file, this.next, 0, superblockCopySize, fileAt, true);
  }

  private readCopies(copies: readonly number[]): void {
    const { io, file } = this.options;
    this.steps += 1;
    this.readsInFlight = copies.length;
    for (const copy of copies) {
      const at = copy * superblockCopySize;
      const fileAt = copy * superblockCopySpacing;
      io.read(this.reads[copy]!, file, this.readBack, at, superblockCopySize, fileAt);
    }
  }

  private onWrite(): void {
    const writing = this.phase === Phase.writing;
    const { result } = this.completion;
    const copy = writing ? this.targets[this.at]! : this.at;
    if (result < 0) {
      this.options.onFatal(writeFailureText(`cannot write superblock copy ${copy}`, result));
    } else if (writing) {
      this.onCopyWritten();
    } else {
      this.phase = Phase.checking;
      this.readCopies([copy]);
    }
  }

  private onRead(copy: number): void {
    this.faults[copy] = this.judge(copy);
    this.readsInFlight -= 1;
    if (this.readsInFlight > 0) return;
    if (this.phase === Phase.checking) this.onChecked(copy);
    else this.onAllRead();
  }

  private onCopyWritten(): void {
    this.at += 1;
    if (this.at < this.targets.length) {
      this.writeCopy(this.targets[this.at]!);
      return;
    }
    this.phase = Phase.reading;
    this.readCopies(allCopies);
  }

  private judge(copy: number): string | null {
    if (this.reads[copy]!.result < 0) return copyFaultText(CopyFault.unreadable);
    const fault = checkSuperblockCopy(this.readBack, copy * superblockCopySize, copy);
    if (fault !== CopyFault.none) return copyFaultText(fault);
    const same = u128Equal(this.readBack.words, copy * copyWords, this.next.words, 0);
    return same ? null : lostWriteText;
  }

  private onAllRead(): void {
    // A copy that went bad after the targets were chosen has not had its write yet.
    const missed = allCopies.filter(
      (copy) => this.faults[copy] !== null && !this.named[copy] && !this.targets.includes(copy),
    );
    if (missed.length > 0) {
      this.targets = [...missed, ...this.targets];
      this.phase = Phase.writing;
      this.at = 0;
      this.writeCopy(missed[0]!);
      return;
    }
    const good = this.copiesGood;
    if (good < superblockUpdateQuorum) {
      const found = `${good} of ${superblockCopies} superblock copies`;
      this.options.onFatal(
        `only ${found} hold what was written to them: the disk cannot be trusted.`,
      );
      return;
    }
    this.nameHealed();
    const bad = this.badCopy;
    if (bad === -1 || this.named[bad]) {
      this.finish();
    } else if (this.targets === allCopies) {
      this.phase = Phase.mending;
      this.at = bad;
      this.writeCopy(bad);
    } else {
      // It has just been written. The read may have been at fault.
      this.phase = Phase.checking;
      this.readCopies([bad]);
    }
  }

  private nameHealed(): void {
    for (const copy of allCopies) {
      if (this.faults[copy] !== null || !this.named[copy]) continue;
      this.named[copy] = false;
      this.options.warn(`superblock copy ${copy} is good again`);
    }
  }

  /** The bad copy was read back a second time; in an update it was written again before. */
  private onChecked(copy: number): void {
    const { warn, onFatal } = this.options;
    const fault = this.faults[copy];
    if (fault === null) {
      warn(`superblock copy ${copy} failed verification at first: it is good now`);
      this.finish();
      return;
    }
    const sequence = superblockSequence(this.readBack.words, copy * copyWords);
    if (fault === lostWriteText && sequence > superblockSequence(this.next.words, 0)) {
      onFatal(
        `superblock copy ${copy} still holds an abandoned update: the disk cannot be trusted.`,
      );
      return;
    }
    this.named[copy] = true;
    warn(
      `superblock copy ${copy} ${fault}, although it was written: ${this.copiesGood} of ` +
        `${superblockCopies} copies are good. Replace the disk before another one fails.`,
    );
    this.finish();
  }

  private finish(): void {
    this.phase = Phase.idle;
    const onWritten = this.onWritten!;
    this.onWritten = null;
    onWritten();
  }
}

/** The copy is intact, and another one than was written. */
const lostWriteText = "still holds its old contents";
