/**
 * A *waiter* stands for one item from its call until its result. Thousands wait together, so each is one object, which
 * also holds the links of its lane (lane.ts).
 *
 * Invariants:
 * - A waiter ends once, and then leaves its lane and the limits of its call.
 * - It fails with the outcome "unknown" only if it is a write and its request was sent. With "none", it never changes the
 *   book.
 */
import type { Packed } from "../../client/source.ts";
import { ItemKind } from "../../protocol/books/format.ts";
import { Operation } from "../../protocol/operations.ts";
import type { Item, Result } from "./item.ts";
import { isRequestError, withOutcome } from "./outcome.ts";
import type { Reply } from "./sections.ts";
import type { Timeout } from "./timeouts.ts";

/** Items that must not execute after one of them has failed, because that would change their order. */
export interface Series {
  /** What the items fail with that are not sent yet. */
  readonly stoppedBy: Error | null;
}

/** A lane holds waiters, and so do the limits of a call. */
interface Holder {
  remove(waiter: Waiter): void;
}

/** A request with the items of these waiters. */
export interface PackedItems extends Packed<Reply> {
  readonly waiters: readonly Waiter[];
  /** Its error, until the waiters have heard of it. */
  failure: unknown;
}

export const isOpen = ({ ended }: Waiter): boolean => !ended;

/** Waits in a lane for the result of one item. It gets `answer` or `fail`, once. Neither may throw. */
export abstract class Waiter {
  abstract readonly item: Item;
  /** The client's default timeout, unless the call has its own. */
  timeout: Timeout | null = null;
  lane: (Holder & { readonly writes: boolean }) | null = null;
  limits: (Holder & { readonly timeoutMs: number | undefined }) | null = null;
  ended = false;
  /** A lane numbers its waiters from 1, in the order of their calls. */
  number = 0;
  /** Its neighbours in the lane. */
  earlier: Waiter | null = null;
  later: Waiter | null = null;
  /** Its last request, until the lane has dealt with the reply or the error. */
  packed: PackedItems | null = null;
  /** Set if an evicted session has sent the entry. It may be booked, so only a result says more than "unknown". */
  eviction: { readonly error: unknown; readonly lineage: number } | null = null;

  constructor(readonly series: Series | null = null) {}

  abstract answer(result: Result): void;
  abstract fail(error: unknown): void;

  /** Returns false if it had ended already. */
  end(): boolean {
    if (this.ended) return false;
    this.ended = true;
    this.packed = null;
    this.lane?.remove(this);
    this.limits?.remove(this);
    return true;
  }

  /** Fails it, unless it has ended. */
  abort(error: unknown): void {
    if (!this.end()) return;
    const { operation, kind } = this.item;
    const onlyAsks = operation === Operation.readBook || kind === ItemKind.dryRun;
    if (onlyAsks) this.fail(withOutcome(error, "none"));
    else if (this.eviction === null) this.fail(error);
    else this.fail(withOutcome(isRequestError(error) ? error : this.eviction.error, "unknown"));
  }

  /**
   * Ends it early. A request of writes that was not sent yet is taken back, and its other items go into a new one.
   * @param error - With the outcome "none".
   */
  withdraw(error: unknown): void {
    const { packed } = this;
    const mayExecute = packed !== null && (packed.ticket?.mayExecute() ?? true);
    this.abort(mayExecute ? (packed.failure ?? withOutcome(error, "unknown")) : error);
    // Other reads would lose their turn in a new request, and one read too many does no harm.
    const mustChange = !mayExecute && this.lane?.writes;
    if (mustChange || !packed?.waiters.some(isOpen)) packed?.ticket?.abandon();
  }
}

export class PromiseWaiter extends Waiter {
  constructor(
    readonly item: Item,
    readonly answer: (result: Result) => void,
    readonly fail: (error: unknown) => void,
  ) {
    super();
  }
}
