/**
 * Errors of failed calls. Compare `code`, which is stable; `message` is for humans. The first five codes match those of
 * tigerbeetle-node.
 */

/** Values of `RequestError.code`. */
export const ErrorCodes = {
  /** The client was destroyed, or was evicted earlier. */
  ERR_CLIENT_CLOSED: "ERR_CLIENT_CLOSED",
  /** The cluster ended the session. The client is no longer usable, unless it has `reconnect`. */
  ERR_CLIENT_EVICTED: "ERR_CLIENT_EVICTED",
  /** The cluster no longer supports this client's protocol. Update the client. */
  ERR_CLIENT_RELEASE_TOO_LOW: "ERR_CLIENT_RELEASE_TOO_LOW",
  /** The cluster does not support this client's protocol yet. Update the cluster first. */
  ERR_CLIENT_RELEASE_TOO_HIGH: "ERR_CLIENT_RELEASE_TOO_HIGH",
  /** Too many events for one request, or a `limit` too high for one reply. `inBatches` splits long lists. */
  ERR_TOO_MUCH_DATA: "ERR_TOO_MUCH_DATA",
  /** No replica of this cluster was reachable within `connectTimeoutMs`. */
  ERR_UNREACHABLE: "ERR_UNREACHABLE",
  /** `timeoutMs` elapsed. */
  ERR_TIMEOUT: "ERR_TIMEOUT",
  /** The call's signal was aborted; its reason is the error's `cause`. */
  ERR_ABORTED: "ERR_ABORTED",
  /** The server's reply has the wrong number of results for the call. */
  ERR_INVALID_REPLY: "ERR_INVALID_REPLY",
  /** No replica is connected, and TLS failed: a certificate is not accepted, or only one end uses TLS. */
  ERR_TLS: "ERR_TLS",
  /** No replica is connected, and the client's certificate or token has no identity in the access file. */
  ERR_UNAUTHENTICATED: "ERR_UNAUTHENTICATED",
  /** The client's identity lacks a right. Other calls continue. */
  ERR_FORBIDDEN: "ERR_FORBIDDEN",
  /** The servers need an upgrade, or are TigerBeetle's and so have no books and no feed. */
  ERR_FORMAT_LEVEL: "ERR_FORMAT_LEVEL",
  /** A cursor is from before a restore, or from another ledger. See `HistoryChanged`. */
  ERR_HISTORY_CHANGED: "ERR_HISTORY_CHANGED",
} as const;

/** One of the codes. */
export type ErrorCodes = (typeof ErrorCodes)[keyof typeof ErrorCodes];

/**
 * What happened to the events of a failed call:
 * - `none`: nothing was executed, and nothing will be.
 * - `unknown`: the request was sent. It may have been executed, or may be executed later. To find out, resend the same
 *   events with the same ids: those already created return `exists`.
 */
export type Outcome = "none" | "unknown";

/** Why the cluster did not answer. With `disk_full`, writes wait until it has disk space again. */
export type Reason = "disk_full";

const sentences: Readonly<Record<ErrorCodes, string>> = {
  ERR_CLIENT_CLOSED: "The client is closed.",
  ERR_CLIENT_EVICTED: "The cluster evicted this client; create a new one.",
  ERR_CLIENT_RELEASE_TOO_LOW:
    "The cluster no longer supports this client's protocol; update the client.",
  ERR_CLIENT_RELEASE_TOO_HIGH:
    "The cluster does not support this client's protocol yet; update the cluster first.",
  ERR_TOO_MUCH_DATA:
    "The call has more events than a request can carry, or asks for more rows than a reply can hold.",
  ERR_UNREACHABLE: "No replica of the cluster could be reached.",
  ERR_TIMEOUT: "No reply came in time.",
  ERR_ABORTED: "The call was aborted.",
  ERR_INVALID_REPLY: "The server's reply does not match the call; the server is at fault.",
  ERR_TLS: "No TLS connection to the cluster could be established.",
  ERR_UNAUTHENTICATED: "The client could not authenticate to the cluster.",
  ERR_FORBIDDEN: "The cluster did not allow the request.",
  ERR_FORMAT_LEVEL: "The ledger's format level is too low.",
  ERR_HISTORY_CHANGED: "The cursor is from before a restore, or from another ledger.",
};

/** The error of a failed call. */
export class RequestError extends Error {
  override readonly name = "RequestError";
  /** Stable. Compare this, not the message. */
  readonly code: ErrorCodes;
  /** Whether the call may have changed the ledger. */
  readonly outcome: Outcome;
  /** After a timeout or abort: why the cluster did not answer, if it has said so. */
  declare readonly reason?: Reason;

  /** @param detail - Extra information for the code's standard message; not a full sentence. */
  constructor(
    code: ErrorCodes,
    outcome: Outcome = "none",
    detail = "",
    options?: ErrorOptions & { readonly reason?: Reason | undefined },
  ) {
    super(detail === "" ? sentences[code] : withDetail(code, detail), options);
    this.code = code;
    this.outcome = outcome;
    if (options?.reason !== undefined) this.reason = options.reason;
  }

  /** Returns the standard message for a code. */
  static errorMessage(code: ErrorCodes): string {
    return sentences[code];
  }
}

/**
 * The cursor is from before a restore, or from another ledger, so what you have read may be gone. Retrying does not
 * help.
 */
export class HistoryChanged extends RequestError {
  constructor(
    /** A cursor to continue with. It is set if the ledger still has every event that you have read. */
    readonly resume?: string,
    advice = "read the feed from its beginning",
  ) {
    const other = resume === undefined ? "" : `, or continue after ${resume}`;
    super(ErrorCodes.ERR_HISTORY_CHANGED, "none", advice + other);
  }
}

function withDetail(code: ErrorCodes, detail: string): string {
  // The detail of an eviction replaces the advice.
  const end = code === ErrorCodes.ERR_CLIENT_EVICTED ? sentences[code].indexOf(";") : -1;
  return `${sentences[code].slice(0, end)}: ${detail}${detail.endsWith("?") ? "" : "."}`;
}
