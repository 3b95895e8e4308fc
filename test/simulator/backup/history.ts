/**
 * The model: the ops that one cluster has committed, executed on the reference ledger. It uses nothing of src/backup.
 * A restore, a reformat or a return to older disks ends a history, and begins another with a part of its ops.
 */
import type { ReferenceLedger } from "../../reference/ledger.ts";
import { Operation } from "../../reference/operations.ts";
import { hex, type ObservedPrepare, operationUpgrade, readPrepare } from "../checkers/prepare.ts";
import { Replay } from "../checkers/replay.ts";
import { fail } from "./loop.ts";

/** The ledger after an op. */
export interface State {
  readonly history: History;
  readonly op: number;
}

export class History {
  /** Op 1 is the first. */
  readonly prepares: ObservedPrepare[] = [];
  /** It says nothing about later times. Null while its cluster exists. */
  endedNs: bigint | null = null;
  /** A backup has reported that no further op has a timestamp up to this. */
  closedUntilNs = -1n;
  /** Level raises, and empty pulses after them. They change no record, and their timestamps are not from the clock. */
  private readonly undated = new Set<number>();
  private readonly replay = new Replay(fail);

  get head(): number {
    return this.prepares.length;
  }

  get ledger(): ReferenceLedger {
    return this.replay.ledger;
  }

  get expiredHolds(): number {
    return this.replay.expired;
  }

  commit(op: number, bytes: Uint8Array): void {
    if (op <= this.head) {
      if (!this.has(op, hex(bytes, 0))) fail(`a replica has executed another op ${op}`);
      return;
    }
    const prepare = readPrepare(bytes);
    if (typeof prepare === "string") fail(`op ${op} is invalid: ${prepare}`);
    if (op > 1 && !this.has(op - 1, prepare.parent)) fail(`op ${op} continues another log`);
    this.append(prepare);
    if (prepare.timestamp <= this.closedUntilNs && !this.undated.has(op)) {
      fail(
        `wrong books: the backup reported ${this.closedUntilNs} without op ${op} of ${prepare.timestamp}`,
      );
    }
  }

  /** A new format skips op numbers. They count as ops that execute nothing, up to the parent of this prepare. */
  skipUntil(bytes: Uint8Array): void {
    const next = readPrepare(bytes);
    if (typeof next === "string") fail(`the first op of a new format is invalid: ${next}`);
    if (next.op <= this.head || next.timestamp <= this.timeOf(this.head))
      fail(`the new format goes back behind op ${this.head}`);
    for (let op = this.head + 1; op < next.op; op += 1) {
      const skipped = { ...next, op, checksum: next.parent, requests: [], step: null };
      this.prepares.push(skipped);
      this.replay.execute(skipped);
    }
  }

  private append(prepare: ObservedPrepare): void {
    this.prepares.push(prepare);
    const changes = this.ledger.changes.length;
    this.replay.execute(prepare);
    const { operation } = prepare.requests[0]!;
    const isEmptyPulse = operation === Operation.pulse && this.ledger.changes.length === changes;
    if (operation === operationUpgrade || (isEmptyPulse && this.undated.has(prepare.op - 1)))
      this.undated.add(prepare.op);
  }

  fork(op: number): History {
    const fork = new History();
    for (const prepare of this.prepares.slice(0, op)) fork.append(prepare);
    return fork;
  }

  has(op: number, checksum: string): boolean {
    return op === 0 || this.prepares[op - 1]?.checksum === checksum;
  }

  timeOf(op: number): bigint {
    return this.prepares[op - 1]?.timestamp ?? 0n;
  }

  /** The last op up to that time, or null if the history had ended by then. */
  opAt(time: bigint): number | null {
    if (this.endedNs !== null && time > this.endedNs) return null;
    return this.prepares.findLastIndex(({ timestamp }) => timestamp <= time) + 1;
  }

  wasAt(op: number, time: bigint): boolean {
    let last = this.opAt(time) ?? -1;
    while (last > op && this.undated.has(last)) last -= 1;
    return last === op;
  }

  /** Names an account or a transfer of that state that this history lacks, or returns null. */
  lacks({ history, op }: State): string | null {
    if (history === this) return null;
    const other = history.replay.stateAfter(op);
    for (const table of ["accounts", "transfers"] as const) {
      for (const { id, timestamp } of other[table].values()) {
        if (this.ledger[table].get(id)?.timestamp !== timestamp)
          return `${table.slice(0, -1)} ${id}`;
      }
    }
    return null;
  }
}
