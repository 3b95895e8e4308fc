/**
 * A ledger on the storage engine whose power fails. It goes back to the last durable checkpoint and executes once more what
 * followed, as a replica replays its journal: every reply has to be the one that was given the first time.
 */
import { assert } from "../../src/core/assert.ts";
import type { Prng } from "../../src/core/prng.ts";
import type { EngineStore } from "./engine-store.ts";
import { StoreHarness } from "./harness.ts";

interface Executed {
  readonly op: number;
  readonly operation: number;
  readonly body: Uint8Array;
  readonly reply: Uint8Array;
  /** Both as they were before it. */
  readonly clock: bigint;
  readonly timestamp: bigint;
}

export class CrashHarness extends StoreHarness<EngineStore> {
  /** Power cuts, and operations that were executed again after them. */
  cuts = 0;
  replayed = 0;
  private log: Executed[] = [];
  /** The state machine's part of checkpoints, by their op. */
  private readonly snapshots = new Map<number, Uint32Array>();

  constructor(
    store: EngineStore,
    private readonly random: Prng,
    pulseEntriesMax?: number,
  ) {
    super(
      store,
      undefined,
      random.chance(0.5) ? Number.POSITIVE_INFINITY : random.below(100),
      pulseEntriesMax,
    );
  }

  override execute(operation: number, body: Uint8Array): Uint8Array {
    const { clock, timestamp } = this;
    const reply = super.execute(operation, body);
    const op = this.store.op + 1;
    this.log.push({ op, operation, body: body.slice(), reply, clock, timestamp });
    return reply;
  }

  override endOp(): void {
    super.endOp();
    const { op, durableOp } = this.store;
    // Noted after every op, though only those of freezes are used: which these are is the store's affair.
    this.snapshots.set(op, this.takeSnapshot());
    for (const older of this.snapshots.keys()) if (older < durableOp) this.snapshots.delete(older);
    if (this.log[0] !== undefined && this.log[0].op <= durableOp) {
      this.log = this.log.filter((executed) => executed.op > durableOp);
    }
  }

  /** Every other time by a power cut. Between two ops. */
  override restart(): void {
    if (this.random.chance(0.5)) {
      super.restart();
      this.log = [];
      this.snapshots.set(this.store.op, this.takeSnapshot());
      return;
    }
    for (let some = this.random.below(12); some > 0; some -= 1) this.store.deliver();
    this.cutPower();
  }

  private cutPower(): void {
    const { clock, timestamp, log, onOperation } = this;
    const last = this.store.op;
    this.cuts += 1;
    this.store.cutPower();
    const first = this.store.durableOp;
    this.machine = this.openMachine(this.snapshots.get(first) ?? null);
    this.log = [];
    this.onOperation = () => {};
    let next = 0;
    for (let op = first + 1; op <= last; op += 1) {
      for (; log[next]?.op === op; next += 1) this.repeat(log[next]!);
      this.endOp();
    }
    assert(next === log.length, "all that was executed is repeated");
    this.onOperation = onOperation;
    this.clock = clock;
    this.timestamp = timestamp;
  }

  private repeat({ operation, body, reply, clock, timestamp }: Executed): void {
    this.clock = clock;
    this.timestamp = timestamp;
    const again = this.execute(operation, body);
    assert(Buffer.compare(again, reply) === 0, `operation ${operation} has its first reply again`);
    this.replayed += 1;
  }
}
