/** Carries messages between a session and one replica: over TCP, or through memory within one process. */
import type { Memory } from "./fields.ts";
import type { Attempts } from "./refusals.ts";

export interface Link {
  /** The replica's index. */
  readonly index: number;
  /** The replica's address, for messages. */
  readonly addressText: string;
  /** Whether messages sent now can arrive. */
  readonly open: boolean;
  /** A message was sent, and nothing has been received since. */
  readonly owesAnswer: boolean;
  /** Why the link last failed, for messages. */
  readonly trouble: string;
  /** The link uses TLS, so the replica may still refuse it after it has opened. */
  readonly secure?: boolean;
  /** Absent if the link cannot fail. */
  readonly attempts?: Readonly<Pick<Attempts, "failed" | "refusal">>;
  /** Opens the link, and reopens it whenever it ends. */
  connect(): void;
  /** The memory must not change until the reply has arrived. */
  send(bytes: Uint8Array): void;
  /** Sets whether the link keeps the process alive. */
  hold(held: boolean): void;
  /** Ends the current connection because its data can no longer be trusted. */
  drop(why: string): void;
  /** Its address leads to another link's replica. While `isTaken`, a new connection there would displace that link. */
  avoidAddress?(isTaken: (host: string) => boolean): void;
  /** Whether its name stands for this IP address. */
  hasAddress?(host: string): boolean;
  /** Reopens the link for a new client id: a connection belongs to one client id. */
  renew(): void;
  close(): void;
}

/** A replica's refusal of one copy of a request. */
export interface Rejection {
  /** Four words. */
  readonly requestChecksum: Uint32Array;
  /** The replica's explanation, made printable. */
  readonly text: string;
  /** Whether the call with this index in the request is not allowed. */
  marks(call: number): boolean;
}

/** A link never calls its owner from inside `connect` or `send`. */
export interface LinkOwner {
  /** Whether it has its session. Absent if it needs none. */
  readonly established?: boolean;
  opened(link: Link): void;
  /** A valid message of this cluster is at the start of `memory` until this returns. */
  arrived(link: Link, memory: Memory, size: number): void;
  /** The replica does not allow a request that was sent over this link. */
  rejected?(link: Link, rejection: Rejection): void;
  /** The link ended, or could not be opened. */
  lost(link: Link): void;
}

/** Creates the links of a session, in replica index order. */
export type MakeLinks = (owner: LinkOwner, cluster: Uint32Array) => readonly Link[];
