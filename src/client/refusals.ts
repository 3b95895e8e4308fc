/**
 * Tells a refusal from an outage. Calls wait through an outage. A refusal lasts until somebody changes a certificate or
 * an access file, so calls should fail with its cause. Those files change replica by replica, so one refusal decides
 * nothing: calls fail only when no link works.
 */
import { ErrorCodes } from "../core/request-error.ts";
import type { Link } from "./link.ts";
import { explainTlsEnd } from "./tls-errors.ts";

export type RefusalCode = typeof ErrorCodes.ERR_TLS | typeof ErrorCodes.ERR_UNAUTHENTICATED;

export interface Refusal {
  /** Null while calls should wait, as through an outage. */
  readonly code: RefusalCode | null;
  /** Continues a sentence whose subject is the replica's address. */
  readonly text: string;
}

/** An end without a stated cause is a refusal when it happens this often in a row: after about half a second. */
const suspicionsMax = 5;
/** A server refuses at once. One that closes later has only given up on an idle connection. Milliseconds. */
const refusesWithinMs = 5000;
const lateEndText =
  "closed the connection without replying, after a long wait; perhaps the network drops large packets (check the MTU)";
/** A connection that was answered and lasted this long has worked, however it ends. Milliseconds. */
const workedAfterMs = 2000;

/** How the attempts of one link have ended. */
export class Attempts {
  /** The last attempt that ended did not lead to a working connection. */
  failed = false;
  /** Set if it failed by a refusal. */
  refusal: RefusalCode | null = null;
  /** Connections in a row that ended with a refusal, answered or not. */
  refusedInRow = 0;
  private suspicions = 0;
  /** A TLS handshake with this address has succeeded before. */
  private speaksTls = false;

  /**
   * Judges a TLS connection that ended without a message. Follow it with `ended`.
   * @returns Its trouble, which has no code unless it counts as a refusal. Null for an ordinary network error.
   */
  endedInTls(error: Error | null, verified: boolean, lastedMs: number): Refusal | null {
    this.speaksTls ||= verified;
    const end = explainTlsEnd(error, verified);
    // A proxy accepts and closes connections while its server restarts.
    const mayBeProxy = !verified && this.speaksTls;
    const suspect = end?.refusal === "possible" && !mayBeProxy && lastedMs < refusesWithinMs;
    this.suspicions = suspect ? this.suspicions + 1 : 0;
    if (end === null) return null;
    // The server may have waited in vain for the rest of the handshake, which has this side's largest packets.
    if (verified && end.refusal === "possible" && lastedMs >= refusesWithinMs)
      return { code: null, text: lateEndText };
    const refused = end.refusal === "certain" || this.suspicions >= suspicionsMax;
    return { code: refused ? ErrorCodes.ERR_TLS : null, text: end.text };
  }

  /** @param answeredMs - Time since the replica's first answer on this connection; −1 without one. */
  ended(refusal: RefusalCode | null, answeredMs: number): void {
    const answered = answeredMs >= 0;
    if (answered) this.suspicions = 0;
    this.speaksTls ||= answered;
    if (refusal === null || answeredMs >= workedAfterMs) this.refusedInRow = 0;
    if (refusal !== null) this.refusedInRow += 1;
    // A replica also ends a working connection when its token is replaced. The next attempt may bring the new one.
    this.failed = !answered || this.refusedInRow > 1;
    this.refusal = this.failed ? refusal : null;
  }
}

/** The code for waiting calls now that `lost` has ended, or null if they should wait on. */
export function refusalOfAll(links: readonly Link[], lost: Link): RefusalCode | null {
  // Only a fresh refusal counts: the settings may have changed since an older one.
  const refusal = lost.attempts?.refusal ?? null;
  if (refusal === null) return null;
  return links.every(({ open, attempts }) => !open && attempts?.failed) ? refusal : null;
}
