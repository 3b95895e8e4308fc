/**
 * Takes a checkpoint every `interval` ops without stopping the log:
 *
 *   after op C      freeze: storage reserves addresses; session table and ledger state are copied
 *   C … C+¾·interval  storage writes the frozen set, paced by ops; stored replies go to their zone
 *   from C+¾·interval finish: the storage's sync, then the superblock moves to C; earlier if the storage is done
 *   superblock durable  journal slots up to C may be reused; storage may free what C replaced
 *   C+interval      waits, if that has not happened yet, then freezes again
 *
 * Stored replies are overwritten in place and synced, although the previous checkpoint still refers to the same slots.
 * This is safe because only an op above that checkpoint replaces a reply. After a crash, replay executes that op and
 * rebuilds the reply. For the same reason, a reply need not be written if its session has advanced since the freeze.
 *
 * Invariant: the superblock never refers to anything that is not durable.
 */

import { assert } from "../core/assert.ts";
import { headerSize, pipelinePrepareMax, replySlotSize } from "../core/limits.ts";
import { Completion, type FileHandle, type FileIo, type IoBuffer } from "../io/io.ts";
import { writeFailureText } from "../io/write-failure.ts";
import type { StateMachine } from "../ledger/state-machine.ts";
import type { StorageEngine } from "../storage/engine.ts";
import type { ClientReplies } from "../wal/client-replies.ts";
import type { Journal } from "../wal/journal.ts";
import type { Superblock } from "../wal/superblock.ts";
import type { ClientSessions } from "./clients/client-sessions.ts";

/** Trailers of a checkpoint, by index. */
export const TrailerIndex = { ledger: 0, sessions: 1 } as const;

interface CheckpointerOptions {
  readonly interval: number;
  readonly earlyFinishOps?: number | undefined;
  readonly superblock: Superblock;
  readonly journal: Journal;
  readonly storage: StorageEngine;
  readonly stateMachine: StateMachine;
  readonly sessions: ClientSessions;
  readonly replies: ClientReplies;
  /** For the sync that makes written replies durable. */
  readonly io: FileIo;
  readonly file: FileHandle;
  readonly onFatal: (text: string) => void;
}

/**
 * Ops after a freeze before its checkpoint may become durable ahead of time. A follower that is only a few pipelines
 * behind then still finds the ops that it lacks above its peers' checkpoints.
 */
const earlyFinishOpsDefault = 4 * pipelinePrepareMax;

const Phase = {
  /** The latest checkpoint is durable. */
  idle: 0,
  /** Frozen; the storage paces its writes. */
  writing: 1,
  /** Replies, storage, superblock: one after the other. */
  finishing: 2,
} as const;

export class Checkpointer {
  /** Op of the latest durable checkpoint. */
  durableOp = 0;
  /** Op of the latest freeze. */
  frozenOp = 0;
  private readonly options: CheckpointerOptions;
  private phase: number = Phase.idle;
  private sessionWords: Uint32Array;
  private readonly prepareHeader = new Uint32Array(headerSize / 4);
  /** Slots whose replies the frozen checkpoint needs. */
  private readonly replySlots: Int32Array;
  private replySlotsCount = 0;
  private replySlotsNext = 0;
  /** The reply being written: its session may get the next one meanwhile. */
  private readonly replyCopy: IoBuffer;
  /** Op and header of a freeze that waits for the previous checkpoint. */
  private waitingOp = 0;
  private waitingHeader: Uint32Array | null = null;
  private onReady: (() => void) | null = null;
  private readonly repliesSynced: Completion;
  /** An unsaved reply is being written. */
  private saving = false;
  private quiescing = false;
  private onQuiet: (() => void) | null = null;

  constructor(options: CheckpointerOptions) {
    this.options = options;
    this.sessionWords = new Uint32Array(options.sessions.snapshotWords);
    this.replySlots = new Int32Array(options.sessions.clientsMax);
    this.replyCopy = options.io.allocate(replySlotSize);
    this.repliesSynced = new Completion((sync) => this.onRepliesSynced(sync.result));
  }

  /** A checkpoint is on its way to the superblock, and needs no further op to get there. */
  get isFinishing(): boolean {
    return this.phase === Phase.finishing;
  }

  /** The file need not hold this session's stored reply yet: it is being saved, or a checkpoint will write it. */
  owesReply(slot: number): boolean {
    const { sessions } = this.options;
    if (this.saving || sessions.unsaved.includes(slot)) return true;
    if (sessions.touchedSinceSnapshot(slot)) return true;
    const at = this.replySlots.indexOf(slot);
    return this.phase !== Phase.idle && at !== -1 && at < this.replySlotsCount;
  }

  startAt(op: number): void {
    assert(this.phase === Phase.idle, "no checkpoint starts before the replica has opened");
    this.durableOp = op;
    this.frozenOp = op;
  }

  /**
   * Writes the id of the checkpoint that the prepare of `op` names. For ops in (k·interval, (k+1)·interval] that is
   * checkpoint k − 2, or zeros if there is none. Every replica that executes the op has that checkpoint durable, so the
   * id shows whether replicas agree, regardless of when their checkpoints complete.
   * @returns false if that checkpoint is not durable here yet.
   */
  copyNamedId(op: number, target: Uint32Array): boolean {
    const { interval, superblock } = this.options;
    const named = (Math.ceil(op / interval) - 3) * interval;
    target.fill(0);
    if (named < 0) return true;
    return superblock.copyIdOf(named, interval, target);
  }

  /**
   * After each op, once compaction allows the next.
   * @param header - The op's prepare header.
   * @returns true when the next op may start; otherwise `onReady` is called when it may.
   */
  afterOp(op: number, header: Uint32Array, onReady: () => void): boolean {
    const { interval } = this.options;
    assert(this.onReady === null, "no op executes while a freeze waits");
    assert(op > this.frozenOp, "ops follow the frozen checkpoint");
    if (this.quiescing) return false;
    if (this.phase === Phase.writing && this.isDue(op)) this.finish();
    if (op % interval !== 0) return true;
    if (this.phase !== Phase.idle) {
      this.waitingOp = op;
      this.waitingHeader = header;
      this.onReady = onReady;
      return false;
    }
    this.freeze(op, header);
    return true;
  }

  /** Ops after a freeze before which its checkpoint does not become durable. */
  get finishOpsMin(): number {
    const { interval, earlyFinishOps = earlyFinishOpsDefault } = this.options;
    return Math.min(earlyFinishOps, Math.floor((interval * 3) / 4));
  }

  /** A restart replays everything after the durable checkpoint, so one that is written does not wait for its deadline. */
  private isDue(op: number): boolean {
    const { interval, storage } = this.options;
    const ops = op - this.frozenOp;
    if (ops >= Math.floor((interval * 3) / 4)) return true;
    return ops >= this.finishOpsMin && storage.checkpointSynced;
  }

  /**
   * Finishes the frozen checkpoint without waiting for more ops. Only for a single server: a syncing replica takes a
   * peer's checkpoint as proof that a later op has committed (follower.ts).
   */
  hurry(): void {
    if (this.phase === Phase.writing && !this.quiescing) this.finish();
  }

  private freeze(op: number, header: Uint32Array): void {
    const { sessions, stateMachine, storage } = this.options;
    assert(op % this.options.interval === 0, "all replicas freeze at the same ops");
    assert(this.durableOp === this.frozenOp, "the previous checkpoint is durable");
    assert(this.phase === Phase.idle, "one checkpoint at a time");
    assert(op > this.frozenOp, "checkpoints rise");
    this.phase = Phase.writing;
    this.frozenOp = op;
    this.prepareHeader.set(header.subarray(0, headerSize / 4));
    this.replySlotsCount = 0;
    this.replySlotsNext = 0;
    for (let slot = 0; slot < sessions.clientsMax; slot += 1) {
      if (!sessions.isOccupied(slot)) continue;
      if (!sessions.replyStored(slot) || !sessions.touchedSinceSnapshot(slot)) continue;
      if (sessions.replyMissing(slot)) continue;
      this.replySlots[this.replySlotsCount] = slot;
      this.replySlotsCount += 1;
    }
    const { snapshotWords } = sessions;
    if (this.sessionWords.length < snapshotWords)
      this.sessionWords = new Uint32Array(2 * snapshotWords);
    sessions.snapshot(this.sessionWords);
    const ledgerWords = new Uint32Array(stateMachine.snapshotWords);
    stateMachine.snapshot(ledgerWords, 0);
    storage.freeze(op, [
      { words: ledgerWords, length: ledgerWords.length * 4 },
      { words: this.sessionWords, length: snapshotWords * 4 },
    ]);
  }

  private finish(): void {
    assert(this.phase === Phase.writing, "only a frozen checkpoint is finished");
    this.phase = Phase.finishing;
    if (!this.saving) this.writeNextReply();
  }

  /** Every 10 ms. Writes the replies that the file has lost, because an idle cluster reaches no checkpoint. */
  readonly saveReplies = (): void => {
    const { sessions, replies } = this.options;
    if (this.saving || this.phase === Phase.finishing || this.quiescing) return;
    for (let slot = sessions.unsaved.pop(); slot !== undefined; slot = sessions.unsaved.pop()) {
      if (!sessions.replyStored(slot) || sessions.replyOp(slot) > this.durableOp) continue;
      const from = slot * replySlotSize;
      this.replyCopy.bytes.set(
        sessions.replies.bytes.subarray(from, from + sessions.replySize(slot)),
      );
      this.saving = true;
      replies.write(slot, this.replyCopy, 0, this.onSaved, true);
      return;
    }
  };

  private readonly onSaved = (): void => {
    this.saving = false;
    if (this.phase === Phase.finishing) this.writeNextReply();
    else this.saveReplies();
  };

  private readonly writeNextReply = (): void => {
    const { sessions, replies } = this.options;
    while (this.replySlotsNext < this.replySlotsCount) {
      const slot = this.replySlots[this.replySlotsNext]!;
      this.replySlotsNext += 1;
      const current =
        sessions.isOccupied(slot) &&
        sessions.replyStored(slot) &&
        !sessions.replyMissing(slot) &&
        sessions.replyOp(slot) <= this.frozenOp;
      if (!current) continue;
      const from = slot * replySlotSize;
      const reply = sessions.replies.bytes.subarray(from, from + sessions.replySize(slot));
      this.replyCopy.bytes.set(reply);
      replies.write(slot, this.replyCopy, 0, this.writeNextReply);
      return;
    }
    // The storage may have synced already, before the last reply was written.
    if (this.replySlotsCount === 0) this.options.storage.checkpointWrite(this.onStorageWritten);
    else this.options.io.sync(this.repliesSynced, this.options.file);
  };

  /**
   * Shuts down: starts no more work, and calls `onQuiet`, possibly synchronously, once none of its own I/O is in
   * flight. The caller must also quiesce the storage, the stored replies and the superblock.
   */
  quiesce(onQuiet: () => void): void {
    assert(!this.quiescing, "a checkpointer ends once");
    this.quiescing = true;
    if (this.repliesSynced.busy) this.onQuiet = onQuiet;
    else onQuiet();
  }

  private onRepliesSynced(result: number): void {
    if (result < 0) {
      this.options.onFatal(writeFailureText("cannot sync client replies", result));
      return;
    }
    const { onQuiet } = this;
    if (onQuiet !== null) {
      this.onQuiet = null;
      onQuiet();
      return;
    }
    this.options.storage.checkpointWrite(this.onStorageWritten);
  }

  private readonly onStorageWritten = (): void => {
    const { superblock, storage } = this.options;
    assert(this.phase === Phase.finishing, "the superblock moves last");
    assert(this.replySlotsNext === this.replySlotsCount, "stored replies precede the superblock");
    storage.checkpointRoot(superblock.pendingStorageRoot, 0);
    superblock.updateCheckpoint(this.frozenOp, this.prepareHeader, this.onSuperblockDurable);
  };

  private readonly onSuperblockDurable = (): void => {
    assert(this.phase === Phase.finishing, "a checkpoint becomes durable once");
    this.durableOp = this.frozenOp;
    this.phase = Phase.idle;
    this.options.journal.checkpointDurable(this.durableOp);
    this.options.storage.checkpointDurable();
    const onReady = this.onReady;
    if (onReady === null) return;
    const header = this.waitingHeader;
    assert(header !== null, "a waiting freeze has its header");
    this.onReady = null;
    this.waitingHeader = null;
    this.freeze(this.waitingOp, header);
    onReady();
  };

  /** Holds between events; see invariants.ts. */
  assertInvariants(): void {
    assert(this.durableOp <= this.frozenOp, "a checkpoint is frozen before it is durable");
    assert(
      (this.phase === Phase.idle) === (this.durableOp === this.frozenOp),
      "a frozen checkpoint is being written",
    );
    assert(
      this.onReady === null || this.phase !== Phase.idle,
      "a freeze waits only for a running checkpoint",
    );
  }
}
