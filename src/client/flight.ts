/** A request that a session has sent, with all that it takes to repeat it until its reply arrives. */
import { u128Equal } from "../core/u128.ts";
import { isRead } from "../protocol/operations.ts";
import { frame, replyHeader } from "../wire/header.ts";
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
  /** Those of them that have been silent since. */
  unheard = 0;
  readonly account: CopyAccount;
  /** See wire/window.ts. */
  lane = 0;
  /** Requests in flight that it must not overtake. */
  after: readonly Flight[] = [];
  /** Of a read: its reply, which has arrived before theirs. */
  earlyReply: Memory | null = null;
  /** The highest op and view in their replies. A read that has seen less is sent anew. */
  opMin = 0;
  viewMin = 0;
  /** The highest op that the client had seen when it made this request. */
  opKnown = 0;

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

  get reads(): boolean {
    return isRead(this.request.operation);
  }

  /** A write behind another one is repeated only together with that one, and judged only after it. */
  get isBehindWrite(): boolean {
    return !this.reads && this.after.length > 0;
  }

  isAnsweredBy({ bytes, words }: Memory): boolean {
    const { operation, memory } = this.request;
    return (
      bytes[replyHeader.at.operation] === operation &&
      u128Equal(words, replyHeader.word.requestChecksum, memory.words, frame.word.checksum)
    );
  }

  isOnlyAtReader(link: Link): boolean {
    return link === this.reader && this.sends === 1;
  }
}
