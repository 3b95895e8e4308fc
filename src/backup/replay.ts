/**
 * Executes a backup's prepares on a data file that no replica has open, with the replica's own executor, storage and
 * checkpointer. It skips consensus and the journal: the ops are known to be committed, and the backup has them.
 *
 * Invariants:
 * - Each op must name the checkpoint that the replay has produced, as on a replica. So a replay proves that it rebuilt
 *   the cluster's blocks byte for byte.
 * - The durable checkpoint at the end depends only on the last op, so separate restores agree on it.
 */

import type { Message } from "../bus/message-pool.ts";
import { Executor } from "../consensus/executor.ts";
import type { PrepareRequests } from "../consensus/log/prepare-requests.ts";
import { type ReplicaParts, restoreTrailers } from "../consensus/open-replica.ts";
import type { ReplicaBus } from "../consensus/replica-bus.ts";
import { assert } from "../core/assert.ts";
import { messageBodySizeMax, messageSizeMax } from "../core/limits.ts";
import { u128Equal } from "../core/u128.ts";
import { composeReplica, quiesceAll } from "../server/compose.ts";
import { headerOp, type Memory } from "../wal/headers.ts";
import type { Superblock } from "../wal/superblock.ts";
import { lastRowsWords } from "../wire/backup-message.ts";
import { prepareHeader } from "../wire/header.ts";
import { BackupError } from "./backup-error.ts";
import type { Draft, Host } from "./host.ts";
import { type LastRows, readLastRows } from "./last-rows.ts";
import type { Steps } from "./steps.ts";

const noBus: ReplicaBus = {
  sendToReplica: () => false,
  sendToClient: () => false,
  sendOn: () => false,
  relieve: () => {},
};

/** Bytes of prepares after which completions get a turn, so that writes overlap with execution. */
const turnBytes = 256 * 1024;

/** Sees the reply to each request that is no query. Both arguments are valid during the call. */
type OnReply = (request: PrepareRequests, reply: Memory) => void;

export class Replay {
  readonly parts: ReplicaParts;
  private readonly executor: Executor;
  private onReply: OnReply | null = null;
  private readonly message: Message;
  private readonly namedId = new Uint32Array(4);
  private op: number;
  private bytes = 0;

  /** @param superblock - Open, at the base's checkpoint. */
  constructor(
    private readonly host: Host,
    draft: Draft,
    superblock: Superblock,
    readonly steps: Steps,
  ) {
    const { replica, replicaCount } = superblock.formatOptions;
    this.parts = composeReplica({
      ...draft.resources(),
      io: draft.quickIo,
      file: draft.file,
      superblock,
      createBus: () => noBus,
      offline: true,
      // The file may be a standby's, whose index lies beyond those of the replicas.
      standbyCount: Math.max(0, replica + 1 - replicaCount),
      grouping: false,
      checkpointPace: { earlyFinishOps: Number.POSITIVE_INFINITY },
      log: () => {},
      onMoved: () => {},
      onFatal: steps.fail,
    });
    this.executor = new Executor({
      stateMachine: this.parts.stateMachine,
      sessions: this.parts.sessions,
      replyPool: this.parts.pool,
      cluster: superblock.formatOptions.cluster,
      batchSizeLimit: messageBodySizeMax,
      onReply: (reply) => this.onReply?.(this.executor.requests, reply),
      onStarved: () => assert(false, "a replay keeps no reply"),
      onExecuted: () => {},
    });
    this.message = this.parts.pool.get(messageSizeMax)!;
    this.op = superblock.checkpointOp;
  }

  /** As of the last op that was executed. */
  get lastRows(): LastRows {
    const words = new Uint32Array(lastRowsWords);
    this.parts.stateMachine.copyLastRows(words, 0);
    return readLastRows(words, 0);
  }

  async open(): Promise<void> {
    const { storage, superblock, sessions, stateMachine } = this.parts;
    const error = await this.steps.wait<string | null>((done) =>
      storage.open(superblock.storageRoot, done),
    );
    const problem = error ?? restoreTrailers(this.parts, this.op);
    if (problem !== null)
      throw new BackupError(`the base at op ${this.op} cannot be opened: ${problem}`);
    for (let slot = 0; slot < sessions.clientsMax; slot += 1) {
      if (sessions.replyStored(slot)) sessions.markReplyMissing(slot);
    }
    await this.steps.waitUnless((done) => stateMachine.open(done));
  }

  /** The id of the checkpoint that the next op must name. Valid until that op has executed. */
  nextCheckpointId(): Uint32Array {
    const named = this.parts.checkpointer.copyNamedId(this.op + 1, this.namedId);
    assert(named, "the checkpoint that an op names is durable where the op is executed");
    return this.namedId;
  }

  /** The caller has checked the prepare and the hash chain. @throws {BackupError} */
  async execute(prepare: Memory, onReply: OnReply | null = null): Promise<void> {
    const { replica, storage, checkpointer } = this.parts;
    const { message, steps } = this;
    const op = headerOp(prepare.words, 0);
    assert(op === this.op + 1, "ops execute in order");
    message.bytes.set(prepare.bytes);
    this.onReply = onReply;
    const agrees = u128Equal(
      message.words,
      prepareHeader.word.checkpointId,
      this.nextCheckpointId(),
      0,
    );
    const fault = agrees
      ? replica.levels.beforeOp(message)
      : "was prepared on another checkpoint than the replay has produced";
    if (fault !== null) {
      throw new BackupError(
        `op ${op} of the backup ${fault}; use the release that the cluster ran, and keep the backup for a bug report.`,
      );
    }
    await steps.waitUnless((done) => this.executor.execute(message, true, done));
    await steps.waitUnless((done) => storage.compact(op, done));
    await steps.waitUnless((done) => checkpointer.afterOp(op, message.words, done));
    this.op = op;
    this.bytes += prepare.bytes.length;
    if (this.bytes < turnBytes) return;
    this.bytes = 0;
    await this.host.sleep(0);
  }

  /** Waits for a checkpoint that has begun to finish. */
  async untilCheckpointed(): Promise<void> {
    while (this.parts.checkpointer.isFinishing)
      await this.steps.wait<void>((done) => void this.host.sleep(1).then(done));
  }

  /** The file is then as after a crash, but without a journal. */
  async finish(): Promise<void> {
    const { storage, checkpointer, replies, superblock } = this.parts;
    await this.untilCheckpointed();
    await this.steps.wait<void>((done) =>
      quiesceAll([storage, checkpointer, replies, superblock], done),
    );
  }
}
