/**
 * No entry meets a hold of a book beyond its deadline. From format level 7, an op with entries has an expiry step, whose
 * effect the replay checks. Below it, an op with requests begins before the deadline of every open hold. A read shows no
 * hold that was due at the newest op that any client had seen before the read was sent.
 *
 * No hold ends while a full disk pauses pulses. Reads and ops that post no entries may then meet it.
 */
import { mayPostEntries } from "../../../src/protocol/operations.ts";
import type { ReferenceBooks } from "../../reference/books/books.ts";
import { deadlineOf } from "../../reference/books/rules.ts";
import type { Fail } from "./history.ts";
import type { ObservedPrepare } from "./prepare.ts";

const never = 2n ** 64n;

export class Deadlines {
  /** By op: its timestamp, and the first deadline of the holds that are open after it. */
  private readonly ops = [{ time: 0n, deadline: never }];
  /** Ops that a primary has prepared, or chosen as a read's index, while its pulses were paused. */
  readonly pausedOps = new Set<number>();

  constructor(
    private readonly books: ReferenceBooks,
    private readonly fail: Fail,
  ) {}

  /** After the model has executed the op. */
  executed({ op, base, timestamp, requests, expiresInOps, step }: ObservedPrepare): void {
    const before = this.ops[op - 1]!.deadline;
    const posts = requests.some(({ operation }) => mayPostEntries(operation));
    if (expiresInOps && posts && step === null)
      this.fail(`op ${op} posts entries, and has no expiry step`);
    const isExcused = expiresInOps || (this.pausedOps.has(op) && !posts);
    if (before <= base && requests[0]!.client !== "" && !isExcused)
      this.fail(`op ${op} begins at time ${base}, and meets a hold that was due at ${before}`);
    let deadline = never;
    for (const hold of this.books.openHolds)
      if (deadlineOf(hold) < deadline) deadline = deadlineOf(hold);
    this.ops[op] = { time: timestamp, deadline };
  }

  /** A read that was sent after the op `seen` shows the state after `op`. */
  read(seen: number, op: number): void {
    for (let index = seen; index <= op; index += 1) if (this.pausedOps.has(index)) return;
    const { deadline } = this.ops[op]!;
    if (deadline <= this.ops[seen]!.time)
      this.fail(`a read of op ${op} meets a hold that was due at ${deadline}, before op ${seen}`);
  }
}
