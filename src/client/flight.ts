/** A request that a session has sent, with all that it takes to repeat it until its reply arrives. */
import { CopyAccount } from "./copies.ts";
import type { Memory } from "./fields.ts";
import type { Link } from "./link.ts";

/** A message whose body follows the space reserved for its header. */
export interface Request {
  readonly memory: Memory;
  readonly operation: number;
  readonly bodySize: number;
  /** An owner may compute it while the previous request is in flight. */
  readonly bodyChecksum?: Uint8Array;
}

export class Flight {
  /** Copies so far. */
  sends = 0;
  retryAtMs = 0;
  retryWaitMs = 0;
  /** The link for the next copy, counted from the primary. */
  linkOffset = 0;
  /** Bit per replica that was sent a copy over its current connection. */
  copies = 0;
  readonly account: CopyAccount;

  /** @param reader - The link that read-route.ts chose for the first copy. */
  constructor(
    readonly request: Request,
    readonly number: number,
    readonly sentAtMs: number,
    readonly reader: Link | null,
    linkCount: number,
  ) {
    this.account = new CopyAccount(linkCount);
  }

  isOnlyAtReader(link: Link): boolean {
    return link === this.reader && this.sends === 1;
  }
}
