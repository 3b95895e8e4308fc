/** Carries messages between a session and one replica: over TCP, or through memory within one process. */
import type { Memory } from "./fields.ts";

export interface Link {
  /** Of the replica. */
  readonly index: number;
  /** Where the replica is, for people. */
  readonly addressText: string;
  /** What is sent now may arrive. */
  readonly open: boolean;
  /** Something was sent, and nothing has come since. */
  readonly owesAnswer: boolean;
  /** Why it was not open the last time, for people. */
  readonly trouble: string;
  /** Opens it, and again whenever it has ended. */
  connect(): void;
  /** The memory must not change before the reply to it has come. */
  send(bytes: Uint8Array): void;
  /** Whether the process must not end. */
  hold(held: boolean): void;
  /** What came makes no sense: nothing on it can be trusted any more. */
  drop(why: string): void;
  /** Opens it anew, for another client id: a connection belongs to one. */
  renew(): void;
  close(): void;
}

/** A link never calls its owner from inside `connect` or `send`. */
export interface LinkOwner {
  opened(link: Link): void;
  /** A sound message of this cluster stands at the start of `memory` until this returns. */
  arrived(link: Link, memory: Memory, size: number): void;
  /** It ended, or could not be opened. */
  lost(link: Link): void;
}

/** Makes the links of a session, by the indexes of their replicas. */
export type MakeLinks = (owner: LinkOwner, cluster: Uint32Array) => readonly Link[];
