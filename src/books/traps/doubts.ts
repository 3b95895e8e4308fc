/**
 * A *trap* is a valid call that probably does less than its caller means. A *doubt* is a reason to look for one: the call
 * alone does not show the trap, so watch.ts reads the book afterwards.
 */
import type { ReadChannel } from "../transport/channel.ts";

export type TrapCode = "PACIOLI_GUARD_ON_NOTHING";

export interface Doubt {
  readonly code: TrapCode;
  /** Doubts with the same code and subject need only one look. */
  readonly subject: string;
  /** Returns the warning, or null if there is no trap. */
  look(channel: ReadChannel): Promise<string | null>;
}

/** The calls to a book tell it what they have done. watch.ts implements it with reads of that book. */
export interface Watcher {
  /** The ledger has accepted the entry, and it was no replay. */
  afterEntry(doubts: readonly Doubt[]): void;
  /** A short program ends before any timer, so this makes a last round of looks. It does not reject. */
  close(): Promise<void>;
}
