/**
 * A *trap* is a valid call that probably does less than its caller means. A *doubt* is a reason to look for one: the call
 * alone does not show the trap, so watch.ts reads the book afterwards.
 */
import type { ReadChannel } from "../transport/channel.ts";

export type TrapCode =
  | "PACIOLI_LIMIT_ON_PARENT"
  | "PACIOLI_UP_TO_ON_PARENT"
  | "PACIOLI_GUARD_ON_NOTHING"
  | "PACIOLI_REFUND_IGNORES_BOUNCE";

export interface Doubt {
  readonly code: TrapCode;
  /** Doubts with the same code and subject need only one look. */
  readonly subject: string;
  /** Returns the warning, or null if there is no trap. */
  look(channel: ReadChannel): Promise<string | null>;
}
