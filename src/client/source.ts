/**
 * What the queue asks of a *source*: something that holds calls and packs them into requests, such as a lane of a book.
 *
 * A source keeps each call until it has ended, and does not know which of its requests are in flight. The queue knows
 * that. When it has no request of the source, it asks for the oldest calls. So a call that was not executed is sent
 * again without being handed back. A source numbers its calls from 1, and knows no turns.
 */
import type { Request } from "./forms.ts";

export interface Source {
  readonly writes: boolean;
  /** It has calls behind those of its last request. */
  readonly hasCalls: boolean;
  /** Its request is only worth sending beside others, so it is asked only when a window has room. */
  readonly onlyOverlaps?: boolean;
  /**
   * Returns null if it has nothing to send now. It then offers its calls again later, unless `follows`.
   * @param follows - Its earlier requests are in flight, so this one continues behind them.
   * @param cut - The calls up to this number share no request with later ones.
   */
  pack(follows: boolean, cut: number): Packed | null;
}

/**
 * Which calls of an answered request must be sent again. With "skipped", they are the source's oldest writes, and the
 * ledger has left out their whole section, as when an op has met overdue holds.
 */
export type Rest = "none" | "some" | "skipped";

/** A request of a source. It gets `fail` or at most one `answer`. Neither throws, nor calls the queue at once. */
export interface Packed<Reply = unknown> {
  readonly request: Request<Reply>;
  /** The number of its last call. */
  readonly lastCall: number;
  /** Null until a client has the request. */
  ticket: Ticket | null;
  /** The reply to a write that follows may be empty. */
  answer(reply: Reply): Rest;
  /** The source offers its remaining calls afterwards. */
  fail(error: unknown): void;
}

/** For a library that puts calls with different deadlines into one request. */
export interface Ticket {
  /** The request is in flight, or has ended otherwise than with "none". */
  mayExecute(): boolean;
  /** Fails the request with `ERR_TIMEOUT`, and withdraws it unless it was sent. */
  abandon(): void;
}
