/**
 * The points at which a replica's work is timed. The server supplies a meter only when metrics are on
 * (server/metrics/replica-meter.ts). It returns nothing that a decision could depend on, so consensus stays
 * deterministic.
 */
import type { Message } from "../bus/message-pool.ts";

export interface Meter {
  /** This replica has taken on a valid request. @param slot - The client's session, or −1 if it has none here. */
  requested(request: Message, slot: number): void;
  /** A new reply is being sent, also to requests that another primary queued. @param slot - As above, or −1. */
  replied(reply: Message, slot: number): void;
  /** The primary has numbered this op and starts to write and send it. */
  prepared(op: number, view: number): void;
  /** A quorum holds the op durably. It may have been prepared in an earlier view. */
  committed(op: number, view: number): void;
  viewEntered(): void;
  /** The journal starts to write a prepare. @param write - Below `journalWritesMax`; unique until the write ends. */
  writeStarted(write: number): void;
  writeEnded(write: number): void;
}
