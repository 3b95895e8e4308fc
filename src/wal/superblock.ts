/**
 * The superblock: the root of all durable state. It records the checkpoint, the view and the log view, and changes only
 * as a whole.
 *
 *            ┌────────── open: quorum of copies read, others rewritten
 *            ▼
 *   idle ── update ──▶ copies written and read back (superblock-writer.ts) ──▶ ≥ 3 verify ──▶ called back
 *            ▲                                                                          │
 *            └───────────── updates that were asked for meanwhile, together ◀───────────┘
 *
 * It outlives a replica that reopens in the same process (`quiesce`). The old owner's updates may or may not complete,
 * and their callbacks never run. The next owner continues from the resulting state.
 *
 * Invariants:
 * - One update at a time; each has the sequence after its parent's, and its parent's checksum.
 * - Copies are written one after the other, each durably, so that at every moment at least two
 *   identical copies of the old or of the new superblock exist. If a copy was bad already, see superblock-quorum.ts.
 * - What is read here (view, checkpoint …) is durable: it changes when an update has been verified.
 * - The file version only rises. Once that is verified, at most one copy has the old version, and no release opens a
 *   file with one copy.
 */
import { assert } from "../core/assert.ts";
import { DataFileError, DataFileErrorCode } from "../core/data-file-error.ts";
import { formatLevel } from "../core/format-level.ts";
import { headerSize, headerWords, replicasMax, viewHeadersMax } from "../core/limits.ts";
import { u64ReadNumber, u64WriteNumber, u128Copy, u128Equal } from "../core/u128.ts";
import { Completion, type FileHandle, type FileIo, type IoBuffer } from "../io/io.ts";
import { prepareLevel } from "../wire/upgrade.ts";
import {
  checkFormatOptions,
  type FormatOptions,
  superblockCopies,
  superblockCopySize,
  superblockCopySpacing,
} from "./data-file.ts";
import { notesLayout, notesWords, peerNoteAt, peerNoteLayout, readNotes } from "./file-notes.ts";
import { headerIntact, headerOp } from "./headers.ts";
import { type History, historyLayout, readHistory, writeHistory } from "./history.ts";
import type { Refusal } from "./refusal.ts";
import { readRetirement, retiredText } from "./retirement.ts";
import { SuperblockChanges } from "./superblock-changes.ts";
import {
  CopyFault,
  checkpointLayout,
  checkpointStateWords,
  checkSuperblockCopy,
  computeCheckpointId,
  copyWords,
  readFileVersion,
  readFormatOptions,
  readLevelMax,
  storageRootWords,
  superblockLayout,
} from "./superblock-layout.ts";
import { chooseSuperblock, type RewriteNote, rewriteNote } from "./superblock-quorum.ts";
import { SuperblockWriter } from "./superblock-writer.ts";

const word = superblockLayout.word;
const checkpointWord = word.checkpoint;
const rootWord = checkpointWord + checkpointLayout.word.storageRoot;

interface SuperblockOptions {
  readonly io: FileIo;
  readonly file: FileHandle;
  /** Release of this program, recorded with every update. */
  readonly release: number;
  /** For tools. A replica must not open a retired file. */
  readonly opensRetired?: boolean;
  /** This process has had the file open before, and reopens it for a state sync. Peers need not judge it again. */
  readonly continuesStart?: boolean | undefined;
  /** For the operator: names a copy that has gone bad. */
  readonly warn?: (text: string) => void;
  /** A write failed, or too few copies verified: stop the replica. */
  readonly onFatal: (text: string) => void;
}

export class Superblock {
  /**
   * Where the storage layer puts its references before `updateCheckpoint`; at least as long as it
   * needs. Copied when that update starts: leave it alone until it is done.
   */
  readonly pendingStorageRoot: Uint32Array;

  private readonly io: FileIo;
  private readonly file: FileHandle;
  private readonly release: number;
  private readonly opensRetired: boolean;
  /** The durable superblock. */
  private readonly words = new Uint32Array(copyWords);
  private readonly bytes = new Uint8Array(this.words.buffer);
  private readonly checkpointIdWords = new Uint32Array(4);
  private format: FormatOptions | null = null;
  /**
   * The last known id of each replica's data file, two words each; zeros if unknown. The caller writes ids here, and
   * the next update persists them.
   */
  readonly peerFileIds = new Uint32Array(2 * replicasMax);
  /**
   * In a file that replaces a lost one: the highest view that the lost file can have entered; 0 if that is not known.
   * The caller writes it here, and the next update persists it.
   */
  lostView = 0;
  /** See file-notes.ts. The caller writes them here, and the next update persists them. */
  readonly notes = new Uint32Array(notesWords);
  readonly durableNotes = new Uint32Array(notesWords);
  /** The log view from which the caller took the anchor in `notes`; 0 until the anchor moves in this process. */
  anchorLogView = 0;
  /** How far the start of this process has got (consensus/membership/own-start.ts). */
  readonly process = { isCounted: false, isVetted: false };

  /** Has the next superblock, while that is being written. */
  private readonly writer: SuperblockWriter;
  private readonly afterUpdate: () => void;

  /** What `open` had to rewrite. */
  rewritten: RewriteNote | null = null;

  private readonly changes = new SuperblockChanges();
  /** Rises when an owner parts: what it was promised is not called any more. */
  private owner = 0;
  private onQuiet: (() => void) | null = null;

  constructor(options: SuperblockOptions) {
    this.io = options.io;
    this.file = options.file;
    this.release = options.release;
    this.opensRetired = options.opensRetired ?? false;
    this.process.isVetted = options.continuesStart ?? false;
    const { io, file, warn = ignore, onFatal } = options;
    this.writer = new SuperblockWriter({ io, file, warn, onFatal });
    this.afterUpdate = () => this.onUpdated();
    this.pendingStorageRoot = this.changes.storageRoot;
  }

  /** Reads the copies, chooses by quorum, rewrites copies that differ, then calls back. */
  open(onOpened: (error: DataFileError | null) => void): void {
    assert(this.format === null, "a superblock is opened once");
    const copies = this.io.allocate(superblockCopies * superblockCopySize);
    const unreadable: boolean[] = [];
    const completion = new Completion(() => {
      unreadable.push(completion.result < 0);
      if (unreadable.length === superblockCopies) this.choose(copies, unreadable, onOpened);
      else readNext();
    });
    const readNext = (): void => {
      const copy = unreadable.length;
      const at = copy * superblockCopySize;
      const fileAt = copy * superblockCopySpacing;
      this.io.read(completion, this.file, copies, at, superblockCopySize, fileAt);
    };
    readNext();
  }

  private choose(
    copies: IoBuffer,
    unreadable: readonly boolean[],
    onOpened: (error: DataFileError | null) => void,
  ): void {
    const choice = chooseSuperblock(copies, unreadable);
    if (choice.error !== null) {
      onOpened(choice.error);
      return;
    }
    const at = choice.winner * copyWords;
    const problem = checkContent(copies, at, this.opensRetired);
    if (problem !== null) {
      onOpened(problem);
      return;
    }
    this.writer.next.words.set(copies.words.subarray(at, at + copyWords));
    if (choice.rewrite.length === 0) {
      this.adopt();
      onOpened(null);
      return;
    }
    this.writer.rewrite(choice.rewrite, () => {
      this.adopt();
      this.rewritten = rewriteNote(choice);
      onOpened(null);
    });
  }

  /** Makes `next` the current superblock. */
  private adopt(): void {
    this.words.set(this.writer.next.words);
    computeCheckpointId(this.checkpointIdWords, 0, this.bytes, superblockLayout.at.checkpoint);
    readNotes(this.durableNotes, this.words, word.notes, word.fileId);
    if (this.format !== null) return;
    this.notes.set(this.durableNotes);
    this.format = readFormatOptions(this.words, 0);
    this.lostView = this.words[word.lostView]!;
    const at = word.peerFileIds;
    this.peerFileIds.set(this.words.subarray(at, at + this.peerFileIds.length));
  }

  /** Of the four, those that held what was written when they were read back last. */
  get copiesGood(): number {
    return this.writer.copiesGood;
  }

  /** Whether `buffer`, as read from this copy while no update ran, holds the durable superblock. */
  isCopy(buffer: IoBuffer, copy: number): boolean {
    if (checkSuperblockCopy(buffer, 0, copy) !== CopyFault.none) return false;
    return u128Equal(buffer.words, 0, this.words, 0);
  }

  /** Writes the durable superblock to damaged copies, and to no others. Updates wait for it. */
  rewriteCopies(copies: readonly number[]): void {
    assert(u128Equal(this.writer.next.words, 0, this.words, 0), "the writer has the durable one");
    this.writer.rewrite(copies, () => this.afterWrite());
  }

  /** Times the disk: writes one copy again and reads all back. A bad copy is the one at risk. Yields to an update. */
  probe(): void {
    if (!this.busy) this.rewriteCopies([Math.max(0, this.writer.badCopy)]);
  }

  /** What the file was formatted with. After `open`. */
  get formatOptions(): FormatOptions {
    assert(this.format !== null, "the superblock is open");
    return this.format;
  }
  /** Releases that do not know this version refuse the file. */
  get fileVersion(): number {
    return readFileVersion(this.words, 0);
  }
  /** Whether the file may hold ops and checkpoints of this level, which may be one that this release does not know. */
  isReadyFor(level: number): boolean {
    const known = formatLevel(level);
    return known !== null && known.fileVersion <= this.fileVersion;
  }
  /** What `format` recorded as the highest level to raise to; 0: nothing. */
  get levelMax(): number {
    return readLevelMax(this.words, 0);
  }
  get sequence(): number {
    return u64ReadNumber(this.words, word.sequence);
  }
  get view(): number {
    return this.words[word.view]!;
  }
  get logView(): number {
    return this.words[word.logView]!;
  }
  /** An op that is known to be committed; later ones may be. */
  get commitMax(): number {
    return u64ReadNumber(this.words, word.commitMax);
  }
  get checkpointOp(): number {
    return u64ReadNumber(this.words, checkpointWord + checkpointLayout.word.op);
  }
  get checkpointLevel(): number {
    return prepareLevel(this.words, checkpointWord);
  }
  /** True in a file that replaces a lost one: what it acknowledged is not known, so it must not vote. */
  get recovering(): boolean {
    return this.words[word.recovering] === 1;
  }
  /** Drawn when the file was made, low and high word; zeros in old files. */
  get fileId(): Uint32Array {
    return this.words.subarray(word.fileId, word.fileId + 2);
  }
  /**
   * Sets the file's creation time, in seconds; the next update persists it. For a file that was created with a wrong
   * clock and has not voted yet.
   */
  dateFile(madeAt: number): void {
    assert(this.recovering, "its replica has promised nothing");
    assert(!this.writer.busy, "the update in flight has the old time");
    this.words[word.fileId + 1] = madeAt;
  }
  /** The file was made to replace a lost one, however long ago. */
  get replacement(): boolean {
    return this.words[word.replacement] === 1;
  }
  /** Why this file may never take part in its cluster again. */
  get refusal(): Refusal {
    return this.durableNotes[notesLayout.word.refusal] as Refusal;
  }
  /** The log's end when the file was made of a copy; 0: it was not. */
  get restoredOp(): number {
    return u64ReadNumber(this.words, word.restoredOp);
  }
  get history(): History {
    return readHistory(this.words, word.history);
  }
  /** As in `history`, without allocating. */
  get sessionsEndedOp(): number {
    return u64ReadNumber(this.words, word.history + historyLayout.word.sessionsEndedOp);
  }
  /** For an empty file without a vote. The next update persists it. */
  adoptHistory(history: History): void {
    assert(this.checkpointOp === 0 && this.view === 0, "the file is empty");
    assert(!this.writer.busy, "the update in flight has the old history");
    writeHistory(this.words, word.history, history);
  }
  /** True while blocks of ops `syncOpMin` … `syncOpMax` may be missing after a state sync. */
  get syncing(): boolean {
    return this.syncOpMax > 0;
  }
  get syncOpMin(): number {
    return u64ReadNumber(this.words, word.syncOpMin);
  }
  get syncOpMax(): number {
    return u64ReadNumber(this.words, word.syncOpMax);
  }

  /** The whole checkpoint state, `checkpointStateWords` words. Changes with an update. */
  get checkpointState(): Uint32Array {
    return this.words.subarray(checkpointWord, checkpointWord + checkpointStateWords);
  }
  /** Header of the last prepare that the checkpoint covers. */
  get checkpointHeader(): Uint32Array {
    return this.words.subarray(checkpointWord, checkpointWord + headerWords);
  }
  /** The storage layer's references, `storageRootWords` words. */
  get storageRoot(): Uint32Array {
    return this.words.subarray(rootWord, rootWord + storageRootWords);
  }
  copyCheckpointId(target: Uint32Array, at: number): void {
    u128Copy(target, at, this.checkpointIdWords, 0);
  }

  /**
   * Writes the id of the checkpoint at `op` into the start of `target`: the durable one's, or that of
   * one of the two before it, `interval` ops apart.
   * @returns false when the durable one is older than `op`.
   */
  copyIdOf(op: number, interval: number, target: Uint32Array): boolean {
    const { parentId, grandparentId } = checkpointLayout.word;
    const distance = this.checkpointOp - op;
    if (distance < 0) return false;
    assert(distance <= 2 * interval, "two generations are remembered");
    if (distance === 0) u128Copy(target, 0, this.checkpointIdWords, 0);
    else {
      const field = distance === interval ? parentId : grandparentId;
      u128Copy(target, 0, this.words, checkpointWord + field);
    }
    return true;
  }

  /** Headers of the log's end as of the last view change. */
  get viewHeaderCount(): number {
    return this.words[word.viewHeaderCount]!;
  }
  get viewHeaders(): Uint32Array {
    return this.words.subarray(
      word.viewHeaders,
      word.viewHeaders + this.viewHeaderCount * headerWords,
    );
  }

  /**
   * Moves to the checkpoint at `op`, with the references in `pendingStorageRoot`. Everything that
   * they refer to is durable already.
   * @param header - The prepare header of `op`; copied.
   * @param onDone - Called when the new superblock is durable and verified.
   */
  updateCheckpoint(op: number, header: Uint32Array, onDone: () => void): void {
    assert(this.format !== null, "the superblock is open");
    assert(op > this.checkpointOp, "checkpoints advance");
    assert(headerOp(header, 0) === op, "the header is that of the checkpoint's op");
    assert(this.isReadyFor(prepareLevel(header, 0)), "the version precedes a level's checkpoint");
    this.changes.askCheckpoint(op, header, onDone);
    this.startUpdate();
  }

  /**
   * Makes view and log view durable, and what is known of the log's end with them.
   * @param headers - `headerCount` headers, highest op first; copied.
   */
  updateView(
    view: number,
    logView: number,
    commitMax: number,
    headers: Uint32Array,
    headerCount: number,
    onDone: () => void,
  ): void {
    this.askView(view, logView, commitMax, headers, headerCount, false, onDone);
    this.startUpdate();
  }

  /** As `updateView`, for a replica that was not to vote: from then on it may. */
  updateRecovered(
    view: number,
    logView: number,
    commitMax: number,
    headers: Uint32Array,
    headerCount: number,
    onDone: () => void,
  ): void {
    assert(this.recovering, "it was not to vote");
    this.askView(view, logView, commitMax, headers, headerCount, true, onDone);
    this.startUpdate();
  }

  /**
   * Moves to the checkpoint of another replica, with all that is known of the view, at once. Its
   * blocks are yet to be fetched: `syncing` says so until `updateSyncComplete`. Nothing but
   * `updateFileVersion` may be under way: the replica has been quiesced, or is still opening.
   * @param state - `checkpointStateWords` words at `stateAt` that `checkpointStateFault` accepts; copied.
   */
  updateSync(
    state: Uint32Array,
    stateAt: number,
    view: number,
    logView: number,
    commitMax: number,
    headers: Uint32Array,
    headerCount: number,
    onDone: () => void,
  ): void {
    assert(!this.writer.busy || this.changes.raisesVersion, "the replica was quiesced");
    const op = u64ReadNumber(state, stateAt + checkpointLayout.word.op);
    assert(op > this.checkpointOp, "checkpoints advance");
    assert(headerOp(state, stateAt) === op, "the state was checked");
    assert(this.isReadyFor(prepareLevel(state, stateAt)), "the version precedes a level's state");
    this.changes.askSync(state, stateAt, onDone);
    this.askView(view, logView, commitMax, headers, headerCount, false, ignore);
    this.startUpdate();
  }

  /** The blocks of the state sync are here, durably. */
  updateSyncComplete(onDone: () => void): void {
    assert(this.syncing, "a state sync was under way");
    this.changes.askSyncComplete(onDone);
    this.startUpdate();
  }

  /** Raises the file's version, so that releases which do not know it refuse the file. */
  updateFileVersion(fileVersion: number, onDone: () => void): void {
    assert(this.format !== null, "the superblock is open");
    assert(fileVersion > this.fileVersion, "file versions rise");
    this.changes.askFileVersion(fileVersion, onDone);
    this.startUpdate();
  }

  /** Records a refusal. The replica has stopped, so no other change is asked for afterwards. */
  updateRefused(cause: Refusal, onDone: () => void): void {
    this.notes[notesLayout.word.refusal] = cause;
    this.changes.askRefusal(onDone);
    this.startUpdate();
  }

  /** Whether that replica's entry in `peerFileIds`, and which start of that file runs, are durable. */
  hasPeerFile(replica: number): boolean {
    const { words, peerFileIds, notes, durableNotes } = this;
    const count = peerNoteAt(replica) + peerNoteLayout.word.start;
    // The first start that a file counts is that of a process which already takes part.
    if (durableNotes[count] !== 0 && notes[count] !== durableNotes[count]) return false;
    const at = 2 * replica;
    const stored = word.peerFileIds + at;
    return words[stored] === peerFileIds[at] && words[stored + 1] === peerFileIds[at + 1];
  }

  get isLostViewStored(): boolean {
    return this.words[word.lostView] === this.lostView;
  }

  get notesAreStored(): boolean {
    for (let at = notesLayout.word.refusal; at < notesWords; at += 1) {
      if (this.notes[at] !== this.durableNotes[at]) return false;
    }
    return true;
  }

  /** Persists `peerFileIds`, `lostView` and the notes, and nothing else. */
  updatePeerFiles(): void {
    assert(this.format !== null, "the superblock is open");
    assert(!this.writer.busy, "the update in flight may have the old ids");
    this.startUpdate();
  }

  private askView(
    view: number,
    logView: number,
    commitMax: number,
    headers: Uint32Array,
    headerCount: number,
    recovered: boolean,
    onDone: () => void,
  ): void {
    assert(this.format !== null, "the superblock is open");
    assert(view >= this.view, "views rise");
    assert(logView >= this.logView, "log views rise");
    assert(logView <= view, "the log view is a view that was");
    assert(headerCount <= viewHeadersMax, "the headers fit");
    this.changes.askView(view, logView, commitMax, headers, headerCount, recovered, onDone);
  }

  /** True while an update is being written or waits. */
  get busy(): boolean {
    return this.writer.busy;
  }

  /** See `SuperblockWriter.steps`. */
  get steps(): number {
    return this.writer.steps;
  }

  private startUpdate(): void {
    if (this.writer.busy) return;
    const next = this.beginNext();
    this.changes.compose(next, this.checkpointIdWords);
    assert(
      this.anchorLogView <= next[word.logView]!,
      "an anchor is never stored before its log view",
    );
    this.writer.write(this.afterUpdate);
  }

  private beginNext(): Uint32Array {
    const { words } = this.writer.next;
    words.set(this.words);
    u64WriteNumber(words, word.sequence, this.sequence + 1);
    u128Copy(words, word.parent, this.words, 0);
    words[word.release] = this.release;
    words.set(this.peerFileIds, word.peerFileIds);
    words[word.lostView] = this.lostView;
    words.set(this.notes, word.notes);
    words.copyWithin(word.notes + notesLayout.word.owner, word.fileId, word.fileId + 2);
    return words;
  }

  /** Updates any field, including the replica's identity. Only for a file that no replica has open. */
  rewrite(change: (words: Uint32Array) => void, onDone: () => void): void {
    assert(!this.writer.busy, "the file is nobody's yet");
    change(this.beginNext());
    this.writer.write(() => {
      this.adopt();
      // A new file id voids the notes.
      this.notes.set(this.durableNotes);
      onDone();
    });
  }

  /** Called when the copies of an update are verified. */
  private onUpdated(): void {
    this.adopt();
    this.afterWrite();
  }

  private afterWrite(): void {
    const { onQuiet, owner } = this;
    if (onQuiet !== null) {
      this.onQuiet = null;
      onQuiet();
      return;
    }
    this.changes.finish(() => this.owner === owner);
    if (this.changes.waiting) this.startUpdate();
  }

  /**
   * Parts with its owner, for the next one: the update in flight is carried out, those that wait are
   * not, and none is called back any more. `onQuiet` is called when nothing is in flight; perhaps
   * from inside.
   */
  quiesce(onQuiet: () => void): void {
    assert(this.format !== null, "the superblock is open");
    assert(this.onQuiet === null, "quiesced once at a time");
    this.owner += 1;
    this.changes.drop();
    if (this.writer.busy) this.onQuiet = onQuiet;
    else onQuiet();
  }
}

function ignore(): void {}

/** Checks what a valid checksum does not: that this program can run with it. */
function checkContent(copies: IoBuffer, at: number, opensRetired: boolean): DataFileError | null {
  const retirement = opensRetired ? null : readRetirement(copies.words, at);
  if (retirement !== null)
    return new DataFileError(DataFileErrorCode.retired, retiredText(retirement));
  const problem = checkFormatOptions(readFormatOptions(copies.words, at));
  if (problem !== null) {
    const text = `The data file was formatted with options that are invalid: ${problem}.`;
    return new DataFileError(DataFileErrorCode.options, text);
  }
  const headerAt = (at + checkpointWord) * 4;
  const op = u64ReadNumber(copies.words, at + checkpointWord + checkpointLayout.word.op);
  const header = headerOp(copies.words, at + checkpointWord);
  if (!headerIntact(copies.bytes, headerAt) || header !== op) {
    const text = "The superblock's checkpoint does not name its last prepare.";
    return new DataFileError(DataFileErrorCode.superblock, text);
  }
  if (copies.words[at + word.viewHeaderCount]! > viewHeadersMax) {
    const text = "The superblock names more headers than it can hold.";
    return new DataFileError(DataFileErrorCode.superblock, text);
  }
  return null;
}

assert(headerSize === headerWords * 4, "headers are whole words");
