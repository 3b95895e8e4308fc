/**
 * Why a call failed. Programs compare `code`, which is stable; `message` is for people. The first five codes are those of
 * tigerbeetle-node.
 */

/** Values of `RequestError.code`. */
export const ErrorCodes = {
  /** The client was destroyed, or evicted before. */
  ERR_CLIENT_CLOSED: "ERR_CLIENT_CLOSED",
  /** The cluster ended the session; the client is of no use any more. */
  ERR_CLIENT_EVICTED: "ERR_CLIENT_EVICTED",
  /** The cluster does not speak the protocol of this client any more: update the client. */
  ERR_CLIENT_RELEASE_TOO_LOW: "ERR_CLIENT_RELEASE_TOO_LOW",
  /** The cluster does not speak the protocol of this client yet: update the cluster first. */
  ERR_CLIENT_RELEASE_TOO_HIGH: "ERR_CLIENT_RELEASE_TOO_HIGH",
  /** More events than a request may have, or a higher limit than a reply: `inBatches` divides lists. */
  ERR_TOO_MUCH_DATA: "ERR_TOO_MUCH_DATA",
  /** No replica could be reached, or none of this cluster, for `connectTimeoutMs`. */
  ERR_UNREACHABLE: "ERR_UNREACHABLE",
  /** `timeoutMs` passed. */
  ERR_TIMEOUT: "ERR_TIMEOUT",
  /** The call's signal was aborted; its reason is the error's `cause`. */
  ERR_ABORTED: "ERR_ABORTED",
  /** The server answered with another number of results than the call has to get. */
  ERR_INVALID_REPLY: "ERR_INVALID_REPLY",
} as const;

/** One of the codes. */
export type ErrorCodes = (typeof ErrorCodes)[keyof typeof ErrorCodes];

/**
 * What became of the events of a call that failed:
 * - `none`: nothing was executed, and nothing will be.
 * - `unknown`: the request is on its way. It may have been executed, or be executed later. To find out, send the same events with the
 *   same ids again: what exists already answers `exists`.
 */
export type Outcome = "none" | "unknown";

const sentences: Readonly<Record<ErrorCodes, string>> = {
  ERR_CLIENT_CLOSED: "The client is closed.",
  ERR_CLIENT_EVICTED: "The cluster evicted this client; create a new one.",
  ERR_CLIENT_RELEASE_TOO_LOW:
    "The cluster does not speak the protocol of this client any more; update it.",
  ERR_CLIENT_RELEASE_TOO_HIGH:
    "The cluster does not speak the protocol of this client yet; update the cluster first.",
  ERR_TOO_MUCH_DATA:
    "The call has more events than a request can carry, or asks for more rows than a reply can.",
  ERR_UNREACHABLE: "No replica of the cluster could be reached.",
  ERR_TIMEOUT: "No reply came in time.",
  ERR_ABORTED: "The call was aborted.",
  ERR_INVALID_REPLY: "The server's reply does not match the call; the server is at fault.",
};

/** Why a call failed. */
export class RequestError extends Error {
  override readonly name = "RequestError";
  /** Stable: compare this one, and not the message. */
  readonly code: ErrorCodes;
  /** Whether the events of the call can have been executed. */
  readonly outcome: Outcome;

  /** @param detail - What the sentence of the code does not know; no sentence itself. */
  constructor(code: ErrorCodes, outcome: Outcome = "none", detail = "", options?: ErrorOptions) {
    super(detail === "" ? sentences[code] : withDetail(sentences[code], detail), options);
    this.code = code;
    this.outcome = outcome;
  }

  /** The sentence that stands for a code. */
  static errorMessage(code: ErrorCodes): string {
    return sentences[code];
  }
}

function withDetail(sentence: string, detail: string): string {
  return `${sentence.slice(0, -1)}: ${detail}${detail.endsWith("?") ? "" : "."}`;
}
