/** The *outcome* of a request's error says whether the book may have changed. A call corrects it to fit all its requests. */
import { type Outcome, RequestError } from "../../core/request-error.ts";

/** This avoids `instanceof`, because the client may come from another copy of this package. */
export const isRequestError = (error: unknown): error is RequestError =>
  (error as Error | undefined)?.name === "RequestError";

/** Returns a copy of a request's error with this outcome. Other errors stay as they are. */
export function withOutcome(error: unknown, outcome: Outcome): unknown {
  if (!isRequestError(error) || error.outcome === outcome) return error;
  const { code, message, reason } = error;
  const options = "cause" in error ? { cause: error.cause, reason } : { reason };
  return Object.assign(new RequestError(code, outcome, "", options), { message });
}
