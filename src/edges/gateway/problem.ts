/**
 * Errors as RFC 9457 problem details.
 *
 * Invariant: a 4xx status says that this request changed nothing and never will. A write that may have taken effect is
 * a 503, whatever stopped it.
 */

import { STATUS_CODES } from "node:http";
import { restoredDetail } from "../../books/transport/channel.ts";
import {
  ErrorCodes,
  type HistoryChanged,
  type Reason,
  RequestError,
} from "../../core/request-error.ts";
import { Refused } from "../../protocol/books/refused.ts";
import type { Entry } from "../../protocol/books/values.ts";

export const problemType = "application/problem+json";

interface About {
  readonly line?: number | undefined;
  readonly account?: string | undefined;
  readonly field?: string | undefined;
  readonly stored?: Entry | undefined;
  readonly resume?: string | undefined;
  readonly reason?: Reason | undefined;
}

/** It is no `Error`, because a stack trace would make refusing a request cost more than serving it. */
export class Problem {
  readonly title: string;
  readonly line: number | undefined;
  readonly account: string | undefined;
  readonly field: string | undefined;
  stored: Entry | undefined;
  readonly resume: string | undefined;
  readonly reason: Reason | undefined;

  constructor(
    readonly status: number,
    readonly code: string,
    readonly detail: string,
    about: About = {},
  ) {
    this.title = STATUS_CODES[status]!;
    this.line = about.line;
    this.account = about.account;
    this.field = about.field;
    this.stored = about.stored;
    this.resume = about.resume;
    this.reason = about.reason;
  }
}

export const malformed = (detail: string, about?: About): Problem =>
  new Problem(400, "malformed", detail, about);

export const overloaded = (what: string): Problem =>
  new Problem(503, "overloaded", `the gateway has too many ${what}; repeat the request later`);

export const unknownToken = new Problem(
  401,
  "unauthenticated",
  "the cluster does not accept this token; check that its access file lists it",
);

export const unavailable = new Problem(
  503,
  "unavailable",
  "the cluster did not answer, and nothing was changed; repeat the request",
);

export const outcomeUnknown = new Problem(
  503,
  "outcome_unknown",
  "the request may or may not take effect; repeat it unchanged to find out",
);

/** The code stays, because it tells the caller what became of the request. */
function withReason(problem: Problem, { reason }: RequestError): Problem {
  if (reason === undefined) return problem;
  const detail = `the cluster's disks are full; ${problem.detail}`;
  return new Problem(problem.status, problem.code, detail, { reason });
}

export function found<T>(value: T | undefined, code: string, detail: string): T {
  if (value === undefined) throw new Problem(404, code, detail);
  return value;
}

function problemOfRefusal(refusal: Refused, writes: boolean): Problem {
  const { code, message } = refusal;
  const isMissing = !writes && (code === "unknown_book" || code === "unknown_account");
  const status = code === "malformed" ? 400 : isMissing ? 404 : 422;
  return new Problem(status, code, message.replace("with define()", "with PUT chart"), refusal);
}

/** Null for an error that neither the caller nor the cluster explains. */
export function problemOf(error: unknown, writes: boolean): Problem | null {
  if (error instanceof Problem) return error;
  if (error instanceof Refused) return problemOfRefusal(error, writes);
  if (!(error instanceof RequestError)) return null;
  if (writes && error.message.includes(restoredDetail))
    return new Problem(outcomeUnknown.status, outcomeUnknown.code, restoredDetail);
  if (writes && error.outcome === "unknown") return withReason(outcomeUnknown, error);
  switch (error.code) {
    case ErrorCodes.ERR_UNAUTHENTICATED:
      return unknownToken;
    case ErrorCodes.ERR_FORBIDDEN:
      return new Problem(403, "forbidden", error.message);
    case ErrorCodes.ERR_FORMAT_LEVEL:
      return new Problem(409, "format_level", error.message);
    case ErrorCodes.ERR_HISTORY_CHANGED:
      return new Problem(409, "history_changed", error.message, error as HistoryChanged);
    case ErrorCodes.ERR_TOO_MUCH_DATA:
      return new Problem(422, "too_large", error.message);
    default:
      // The message names the replicas' addresses, and the caller may be a stranger. It goes to the log.
      return withReason(unavailable, error);
  }
}
