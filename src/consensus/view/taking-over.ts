/**
 * The work of a new primary between choosing the log and beginning its view. It executes the committed ops, fetches
 * missing prepares, and loads the ops that may still commit into the pipeline.
 *
 * Invariant: when the view begins, every committed op is executed here and the rest of the log is durable here. The
 * primary can therefore count its own acknowledgement towards a quorum at once.
 */
import type { Message, MessagePool } from "../../bus/message-pool.ts";
import { assert } from "../../core/assert.ts";
import { sectorCeil } from "../../wal/data-file.ts";
import { headerMessageSize } from "../../wal/headers.ts";
import { PrepareRead } from "../../wal/prepare-reads.ts";
import type { ConsensusParts } from "../parts.ts";
import { Status } from "../replica-state.ts";

type Parts = Pick<
  ConsensusParts,
  "cache" | "chain" | "execution" | "primary" | "repair" | "requests" | "state" | "viewChange"
>;

export class TakingOver {
  /** The log is chosen and durable. The view begins once the log is repaired and executed. */
  private active = false;
  /** The prepare that is being read back from the journal. */
  private readonly loading = { op: 0, message: null as Message | null };

  constructor(
    private readonly parts: Parts,
    private readonly pool: MessagePool,
  ) {}

  /** A new primary whose log is durable. */
  start(): void {
    assert(this.parts.state.isPrimary, "only the new primary takes over");
    assert(this.parts.state.hasLog, "the log is chosen");
    assert(this.parts.state.viewDurable, "the chosen log is durable");
    this.active = true;
    this.parts.execution.drain();
    this.run();
  }

  stop(): void {
    this.active = false;
  }

  /** Continues after an op has executed, a write has become durable, or a tick has passed. */
  run(): void {
    const { state, primary } = this.parts;
    if (!this.active || state.status !== Status.viewChange) return;
    if (!this.hasAll()) {
      this.parts.repair.run();
      return;
    }
    if (!this.load()) return;
    this.active = false;
    this.parts.viewChange.beginAsPrimary();
    primary.begin();
    this.parts.requests.onPrimary();
    primary.pulseIfDue();
  }

  /** The state is open, all committed ops are executed, and all others are durable here. */
  private hasAll(): boolean {
    const { state, execution } = this.parts;
    if (!state.stateOpen) return false;
    return state.commitMin === state.commitMax && execution.idle && this.missingOp === -1;
  }

  /** The first op that is neither executed nor durable here, or −1. */
  get missingOp(): number {
    const { state, chain } = this.parts;
    for (let op = state.commitMin + 1; op <= state.op; op += 1) {
      if (!chain.trusts(op) || !state.journal.hasPrepare(op)) return op;
    }
    return -1;
  }

  /** Brings the uncommitted prepares into memory, one read at a time. Returns true when all are there. */
  private load(): boolean {
    const { state, cache } = this.parts;
    const { journal } = state;
    assert(state.status === Status.viewChange, "a log is loaded before its view begins");
    assert(state.isPrimary, "only the new primary loads the log");
    if (this.loading.message !== null) return false;
    for (let op = state.commitMin + 1; op <= state.op; op += 1) {
      const at = journal.headerAt(op);
      if (cache.get(op, journal.headers, at) !== null) continue;
      const size = sectorCeil(headerMessageSize(journal.headers, at));
      const message = journal.canRead ? this.pool.get(size) : null;
      if (message === null) return false; // The next tick tries again.
      this.loading.op = op;
      this.loading.message = message;
      journal.readPrepare(op, journal.headers, at, message.buffer, this.onLoaded);
      return false;
    }
    return true;
  }

  private readonly onLoaded = (result: PrepareRead): void => {
    const { op, message } = this.loading;
    assert(message !== null, "a prepare was read");
    this.loading.message = null;
    if (result === PrepareRead.ok) this.parts.cache.put(op, message, this.parts.state.commitMin);
    message.pool.unref(message);
    this.run();
  };

  /** Holds between events; see invariants.ts. */
  assertInvariants(): void {
    if (!this.active) return;
    assert(this.parts.state.status === Status.viewChange, "a takeover ends when the view begins");
    assert(this.parts.state.isPrimary, "a takeover ends when the view is left");
  }
}
