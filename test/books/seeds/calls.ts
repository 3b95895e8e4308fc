/**
 * What the programs of a seed have called, what they were told, and what their network has seen. *Moments* count these
 * events, and so order even those of one instant.
 */

/** One `Books` of one client. */
export interface Caller {
  readonly client: number;
  readonly book: string;
}

interface Called {
  readonly caller: Caller;
  readonly calledAt: number;
  /** Infinity while it is open. */
  endedAt: number;
  /** "ok", or the outcome of its error. */
  outcome: "ok" | "none" | "unknown";
}

/** An entry or a lock. The entries of one list have the same moments. */
export interface Write extends Called {
  /** Of a lock: its day. */
  readonly key: string;
  /** "ACCOUNT CURRENCY" of each balance to which it adds one unit. */
  readonly adds: readonly string[];
  /** The first key of its atomic list. */
  readonly list: string | undefined;
  /** What a successful call has said of it. */
  status: string;
  /** The different requests in which it has left its client. */
  readonly requests: { readonly sentAt: number; readonly session: number }[];
}

export interface Read extends Called {
  /** As in `adds`. */
  readonly balance: string;
  units: number;
  /** Infinity until it has left its client. */
  sentAt: number;
}

export interface Span {
  readonly from: number;
  to: number;
}

/** The ledger between two restores. */
export interface History extends Span {
  /** Its entries and locks in their order, in all books. */
  records: readonly { readonly key: string; readonly adds: readonly string[] }[];
}

export class Calls {
  readonly writes: Write[] = [];
  readonly reads: Read[] = [];
  readonly histories: History[] = [{ from: 0, to: Number.POSITIVE_INFINITY, records: [] }];
  /** When a client got an eviction. */
  readonly evictions: { readonly client: number; readonly at: number }[] = [];
  /** From a client's first notice of a full disk until its next answered write. */
  readonly fullDisks: (Span & { readonly client: number })[] = [];
  /** When a client sent a read of books that no program had called, as a `lock` or a replayed `post` does. */
  readonly ownReads: { readonly client: number; readonly at: number }[] = [];
  readonly chartChanges: (Span & { readonly book: string })[] = [];
  private moment = 0;

  now(): number {
    return ++this.moment;
  }
}
