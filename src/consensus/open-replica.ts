/**
 * Opens a replica, from data file to serving. It has two halves:
 *
 *   state     storage at the checkpoint ▶ ledger and sessions from its trailers ▶ stored replies ▶ in-memory indexes
 *   journal   recovered, and dead slots overwritten
 *
 * A voting member of a cluster opens its journal first and joins with that alone, because peers may need its vote or
 * ops that only its journal holds. The state takes far longer, and may lack a block that no peer has yet. The halves
 * do not overlap: each read of the journal would wait for a slice of the state's work. A standby opens its state first.
 *
 * After a state sync, the checkpoint's missing blocks and replies come before both. The replica joins during that fetch
 * only if the cluster needs it, because it can then no longer follow newer checkpoints without reopening.
 *
 * A cluster of one goes on after state and journal:
 *
 *   view raised, durably ▶ log replayed ▶ replies accounted for ▶ file version raised, if asked for ▶ normal
 *
 * A cluster of one raises its view at every start, so an op lost in a torn write and a new op with the same number are
 * in different views.
 *
 * A stored reply that is damaged, or newer than the checkpoint, is not lost if replay rebuilds it. Replay does so for
 * every session that executed a request after the checkpoint. Otherwise the file has lost a reply that a client may ask
 * for, and a cluster of one does not start. A larger cluster fetches the reply from a peer.
 */

import type { MessagePool } from "../bus/message-pool.ts";
import { assert } from "../core/assert.ts";
import { replySlotSize } from "../core/limits.ts";
import type { LogProblem } from "../core/log.ts";
import type { FileIo, IoBuffer } from "../io/io.ts";
import type { StateMachine } from "../ledger/state-machine.ts";
import type { StorageEngine } from "../storage/engine.ts";
import type { ClientReplies, ReplyRead } from "../wal/client-replies.ts";
import type { Journal } from "../wal/journal.ts";
import type { Recovery } from "../wal/journal-recovery.ts";
import { Refusal, refusalText } from "../wal/refusal.ts";
import type { Superblock } from "../wal/superblock.ts";
import { type Checkpointer, TrailerIndex } from "./checkpointer.ts";
import type { ClientSessions } from "./clients/client-sessions.ts";
import { lostReplyText, ReplyLoss, replyLoss, takeStoredReply } from "./clients/stored-replies.ts";
import { highestLevel, layViewOver } from "./log/recovered-log.ts";
import type { BlockRepair } from "./repair/block-repair.ts";
import { CheckpointFetching } from "./repair/checkpoint-fetching.ts";
import { ReplyFetching } from "./repair/reply-fetching.ts";
import type { ScrubSchedule } from "./repair/scrub-schedule.ts";
import { type Replica, Status } from "./replica.ts";

export interface ReplicaParts {
  /** Opened. */
  readonly superblock: Superblock;
  readonly journal: Journal;
  readonly storage: StorageEngine;
  readonly stateMachine: StateMachine;
  readonly sessions: ClientSessions;
  readonly replies: ClientReplies;
  readonly checkpointer: Checkpointer;
  /** Gets from peers what is missing here, from now on; null in a cluster of one. */
  readonly blockRepair: BlockRepair | null;
  readonly scrubSchedule: ScrubSchedule;
  readonly replica: Replica;
  readonly pool: MessagePool;
  readonly io: FileIo;
  readonly log: (text: string) => void;
  readonly warn: LogProblem;
}

/**
 * Opens everything and replays the log. `onDone(null)`: the replica is normal and may be given
 * messages; otherwise one sentence says what is wrong and what can be done.
 */
export function openReplica(parts: ReplicaParts, onDone: (error: string | null) => void): void {
  new Opening(parts, onDone).start();
}

/**
 * Loads the ledger's state and the sessions from the checkpoint that the storage was opened at.
 * @returns Null, or one sentence that says what is wrong.
 */
export function restoreTrailers(parts: ReplicaParts, checkpointOp: number): string | null {
  const { storage, stateMachine, sessions, checkpointer } = parts;
  checkpointer.startAt(checkpointOp);
  if (checkpointOp === 0) return null;
  const ledger = storage.trailer(TrailerIndex.ledger);
  const clients = storage.trailer(TrailerIndex.sessions);
  const readable =
    ledger.length === stateMachine.snapshotWords * 4 &&
    stateMachine.restore(ledger.words, 0) &&
    sessions.restore(clients.words, clients.length / 4);
  if (readable) return null;
  return (
    "The checkpoint holds a ledger state or session table that this program cannot read; " +
    "start the version that wrote it."
  );
}

function damageText({ faultyOps }: Recovery): string | null {
  const count = faultyOps.filter((op) => op !== -1).length;
  if (count === 0) return null;
  const slots = count === 1 ? "1 journal slot is" : `${count} journal slots are`;
  return `${slots} damaged; repairing the journal from the other replicas; check the disk`;
}

const noHeaders = new Uint32Array(0);

class Opening {
  private readonly parts: ReplicaParts;
  private readonly onDone: (error: string | null) => void;
  /** Op of the checkpoint being opened. Replay may create newer ones. */
  private checkpointOp = 0;
  /** The journal opens without waiting for the storage. */
  private logAlone = false;
  /** The storage waits for the replica to join. */
  private storageWaits = false;
  /** The replica has joined its cluster. */
  private joined = false;
  /** All but the journal is open. */
  private stateReady = false;
  /** Slots whose stored reply could not be loaded. */
  private readonly missingReplies: number[] = [];
  private slot = -1;
  private readonly replyBuffer: IoBuffer;

  constructor(parts: ReplicaParts, onDone: (error: string | null) => void) {
    this.parts = parts;
    this.onDone = onDone;
    this.checkpointOp = parts.superblock.checkpointOp;
    this.replyBuffer = parts.io.allocate(replySlotSize);
  }

  /** A signal or a failed write can stop the replica between any two steps. The next step then never begins. */
  private get stopped(): boolean {
    return this.parts.replica.status === Status.stopped;
  }

  start(): void {
    const { superblock, blockRepair, replica } = this.parts;
    const isRefused = superblock.refusal !== Refusal.none;
    const refusal = isRefused ? refusalText(superblock.refusal) : replica.levels.guard.refusal;
    if (refusal !== null) {
      this.onDone(refusal);
      return;
    }
    // A standby has promised nothing. A replacement has no vote, but its journal may hold ops that it acknowledged.
    const isNeeded = replica.replicaCount > 1 && !replica.isStandby;
    if (superblock.syncing && blockRepair !== null) {
      if (isNeeded) replica.watchOpening(() => this.joinDuringFetch());
      this.fetchCheckpoint(blockRepair);
    } else if (isNeeded) {
      this.storageWaits = true;
      this.openJournalAlone();
    } else {
      this.openStorage();
    }
  }

  /** The superblock moved to a checkpoint of which this file may have nothing. */
  private fetchCheckpoint(blocks: BlockRepair): void {
    const { storage, superblock, replica, log } = this.parts;
    const { syncOpMin, syncOpMax } = superblock;
    const from = `(written since op ${syncOpMin})`;
    log(`fetching blocks of the checkpoint at op ${syncOpMax} ${from} from other replicas`);
    blocks.beginFetch();
    const isStopped = (): boolean => this.stopped;
    const fetching = new CheckpointFetching(
      {
        superblock,
        storage,
        blocks,
        fetchReplies: (fetch, onDone) => {
          const { replyBuffer: buffer } = this;
          const options = { ...this.parts, repair: blocks.replies, buffer, isStopped };
          new ReplyFetching(options, onDone).start(fetch.trailer(TrailerIndex.sessions));
        },
        ask: () => replica.questions.askCheckpoint(),
        reopenAt: (view) => replica.stateSync.beginOpening(view),
        isLeftBehind: () =>
          replica.lacksRoom &&
          replica.commitMax >=
            superblock.checkpointOp + 2 * superblock.formatOptions.checkpointInterval,
        isStopped,
      },
      (error) => {
        replica.fetching = null;
        blocks.endFetch();
        if (error !== null) {
          this.onDone(error);
          return;
        }
        const { moves } = fetching;
        const newer = moves === 0 ? "" : `, after ${moves} older one${moves === 1 ? "" : "s"}`;
        log(`the checkpoint at op ${superblock.checkpointOp} is complete${newer}`);
        // Peers keep going. This journal must receive the ops that they overwrite while the storage opens.
        if (!this.logAlone) this.openJournalAlone();
        this.openStorage();
      },
    );
    replica.fetching = fetching;
    fetching.start();
  }

  private openStorage(): void {
    const { storage, superblock } = this.parts;
    assert(this.checkpointOp === superblock.checkpointOp, "storage and journal share a checkpoint");
    assert(this.parts.replica.fetching === null, "the storage opens after the checkpoint fetch");
    storage.open(superblock.storageRoot, (error) => {
      if (error !== null) this.onDone(error);
      else this.restore();
    });
  }

  private joinDuringFetch(): void {
    this.parts.log(
      "the cluster needs this replica before its state sync has ended: this replica takes part with its journal " +
        "alone, so that the cluster can continue",
    );
    this.openJournalAlone();
  }

  private openJournalAlone(): void {
    assert(!this.logAlone, "the journal opens once");
    assert(!this.stateReady, "a replica with its state joins in full");
    this.logAlone = true;
    this.parts.replica.watchOpening(null);
    this.checkpointOp = this.parts.superblock.checkpointOp;
    this.openJournal();
  }

  private restore(): void {
    const error = restoreTrailers(this.parts, this.checkpointOp);
    if (error !== null) this.onDone(error);
    else this.loadNextReply();
  }

  private readonly loadNextReply = (): void => {
    if (this.stopped) return;
    const { sessions, replies } = this.parts;
    this.slot += 1;
    while (this.slot < sessions.clientsMax && !sessions.replyStored(this.slot)) this.slot += 1;
    if (this.slot === sessions.clientsMax) {
      this.openLedger();
      return;
    }
    replies.read(this.slot, this.replyBuffer, this.onReplyRead);
  };

  private readonly onReplyRead = (slot: number, result: ReplyRead): void => {
    const { sessions } = this.parts;
    const here = takeStoredReply(sessions, slot, result, this.replyBuffer);
    if (!here) this.missingReplies.push(slot);
    this.loadNextReply();
  };

  private openLedger(): void {
    if (this.parts.stateMachine.open(this.onState)) this.onState();
  }

  private readonly onState = (): void => {
    if (this.stopped) return;
    assert(!this.stateReady, "the state opens once");
    this.stateReady = true;
    if (!this.logAlone) this.openJournal();
    else if (this.joined) this.beWhole();
  };

  private openJournal(): void {
    const { journal, superblock, replica, log, warn } = this.parts;
    journal.open(
      {
        checkpointOp: this.checkpointOp,
        checkpointHeader: superblock.checkpointHeader,
        checkpointHeaderAt: 0,
        commitMax: superblock.commitMax,
        single: replica.replicaCount === 1,
        log: superblock,
      },
      (recovery) => {
        if (this.stopped) return;
        for (const note of recovery.notes) log(note);
        const damage = recovery.doubt ?? damageText(recovery);
        if (damage !== null) warn(damage, "journal_damaged");
        if (recovery.fatal !== null) {
          this.onDone(recovery.fatal);
          return;
        }
        // In a copy that was taken during a raise, the journal may be newer than the superblock.
        replica.levels.guard.whenReadyFor(highestLevel(journal), () => {
          if (replica.replicaCount === 1) this.raiseView(recovery.opHead);
          else this.joinCluster(recovery);
        });
      },
    );
  }

  private raiseView(opHead: number): void {
    const { superblock, replica } = this.parts;
    assert(replica.replicaCount === 1, "only a cluster of one raises its view alone");
    assert(this.stateReady, "the state is open before the log is replayed");
    const view = superblock.view + 1;
    // In a cluster of one, everything that recovery kept counts as committed.
    superblock.updateView(view, view, opHead, noHeaders, 0, () => {
      if (this.stopped) return;
      replica.startAt(this.checkpointOp, superblock.checkpointHeader, opHead, opHead);
      if (opHead > this.checkpointOp) {
        this.parts.log(`replaying ops ${this.checkpointOp + 1} to ${opHead}`);
      }
      if (replica.execution.replay(() => this.finish())) this.finish();
    });
  }

  /** Joins a cluster of several. Peers will report which ops above the checkpoint are committed. */
  private joinCluster(recovery: Recovery): void {
    const { superblock, journal, replica } = this.parts;
    assert(this.stateReady || this.logAlone, "a replica joins without its state only on purpose");
    const head = layViewOver(journal, superblock);
    replica.startAt(this.checkpointOp, superblock.checkpointHeader, head, recovery.commitKnown);
    if (this.stateReady) this.beginServing();
    else replica.deferState();
    replica.joinCluster(recovery.headUncertain);
    this.joined = true;
    if (this.stateReady) this.onDone(null);
    else if (this.storageWaits && !this.stopped) this.openStorage();
  }

  private beginServing(): void {
    assert(this.stateReady, "serving needs the state");
    // Each missing reply is replaced by its session's next one, or fetched from a peer.
    const { sessions, superblock } = this.parts;
    for (const slot of this.missingReplies) {
      // No replica has the replies of sessions that a restore ended, and nobody is sent one.
      if (sessions.session(slot) > superblock.sessionsEndedOp) sessions.markReplyMissing(slot);
    }
    this.parts.scrubSchedule.start();
  }

  /** The replica joined with its log only, and its state is now open. */
  private beWhole(): void {
    const { replica } = this.parts;
    assert(this.joined, "the replica has joined with its log");
    this.beginServing();
    replica.openState();
    // A state sync has held acknowledgements back, and the primary may take over a second to ask again.
    replica.follower.acknowledgeUncommitted();
    replica.execution.drain();
    this.onDone(null);
  }

  private finish(): void {
    if (this.stopped || this.repliesLost()) return;
    const { replica, scrubSchedule } = this.parts;
    // Last, so that a start which fails leaves the file to the earlier release.
    replica.levels.guard.whenReadyFor(replica.levels.max, () => {
      scrubSchedule.start();
      replica.serveAlone();
      this.onDone(null);
    });
  }

  private repliesLost(): boolean {
    const { sessions, superblock } = this.parts;
    for (const slot of this.missingReplies) {
      const loss = replyLoss(sessions, slot, this.checkpointOp, superblock.restoredOp);
      if (loss === ReplyLoss.restored) sessions.markReplyMissing(slot);
      if (loss !== ReplyLoss.lost) continue;
      this.onDone(lostReplyText(slot, sessions.replyOp(slot)));
      return true;
    }
    return false;
  }
}
