/** What a session tells the code that decides which requests it sends. */
import type { ErrorCodes } from "../core/request-error.ts";
import type { Memory } from "./fields.ts";
import type { Request } from "./flight.ts";
import type { Rejection } from "./link.ts";

/**
 * With `replied`, `rejected` and `dropped`, other requests may have ended too, which the session then no longer
 * `carries`. They have had no effect, unless `mayExecute`.
 */
export interface SessionOwner {
  readonly wantsWindow?: boolean;
  /** The owner only reads, so the session may state the release of an older TigerBeetle. */
  readonly readsOlderServers?: boolean;
  /** Requests may be sent. @param batchSizeLimit - Size of the largest body that the cluster accepts. */
  registered(batchSizeLimit: number): void;
  /** The reply to a request. The callback may send the next one. `memory` is valid until it returns. */
  replied(memory: Memory, size: number, request: Request): void;
  /**
   * A request is not allowed, and is no longer in flight.
   * @param mayExecute - Another copy of it is unaccounted for. A new session follows, announced by `registered`.
   */
  rejected(rejection: Rejection, mayExecute: boolean, request: Request): void;
  /** Reads should be sent anew: one was stale, or they need not wait for writes because the disks are full. */
  dropped?(): void;
  /** The cluster does not let this client in, so its calls should not wait. The session keeps trying. */
  refused(code: ErrorCodes, detail: string): void;
  /**
   * The session has ended permanently.
   * @param isCurable - The cluster has only lost the session, and has nothing against the client or its request.
   */
  evicted(code: ErrorCodes, isCurable: boolean): void;
}
