/**
 * Conditional requests (RFC 9110, section 13). An ETag is a digest of what GET answers, so all gateways agree on it, and a
 * restore cannot give it to other content. Nothing has a modification date, so conditions on dates are ignored.
 *
 * The ETag of a shared branch has a second part for its balances. A write ignores that part, or every entry would fail it.
 *
 * Invariant: no `If-Match` or `If-None-Match` is ignored, even by a resource without an ETag.
 */
import { createHash } from "node:crypto";
import type { FastifyRequest } from "fastify";
import { withoutBalances } from "../../books/writes/change.ts";
import { malformed, Problem } from "./problem.ts";

export const etagOf = (content: string | Buffer): string =>
  `"${createHash("sha256").update(content).digest("base64url")}"`;

/** @param text - The answer as JSON. */
export function etagOfAnswer(answer: unknown, text: string): string {
  const state = withoutBalances(answer);
  if (state === answer) return etagOf(text);
  return `${etagOf(JSON.stringify(state)).slice(0, -1)}.${etagOf(text).slice(1)}`;
}

/** In place of an ETag: the resource exists, and has none. */
export const untagged = "";

/** It is thrown like a problem, and sent without a body. */
export const notModified = new Problem(304, "not_modified", "");

export const preconditionFailed = new Problem(
  412,
  "precondition_failed",
  "If-Match or If-None-Match does not hold, and nothing was changed; read the resource again",
);

type Request = Pick<FastifyRequest, "method" | "headers">;

export const isRead = ({ method }: Request): boolean => method === "GET" || method === "HEAD";

const entityTag = /(?:W\/)?"[^"]*"/g;

function matches(
  request: Request,
  field: string,
  etag: string | null,
  allowsWeak: boolean,
): boolean {
  if (field === "*") return etag !== null;
  const given: string[] = field.match(entityTag) ?? [];
  const tags = isRead(request) ? given : given.map((tag) => tag.replace(/\.[\w-]+"$/, '"'));
  return tags.some((tag) => tag === etag || (allowsWeak && tag === `W/${etag}`));
}

/** @param etag - Null if the resource does not exist. @throws {Problem} */
export function checkConditions(request: Request, etag: string | null): void {
  const { "if-match": wanted, "if-none-match": unwanted } = request.headers;
  if (wanted !== undefined && !matches(request, wanted, etag, false)) throw preconditionFailed;
  if (unwanted === undefined) return;
  if (matches(request, unwanted, etag, true))
    throw isRead(request) ? notModified : preconditionFailed;
  // A tag without its quotes matches nothing, which here would allow the write.
  if (!isRead(request) && unwanted !== "*" && /[^\s,]/.test(unwanted.replace(entityTag, "")))
    throw malformed("If-None-Match must be *, or ETags with their quotes");
}

/** @param current - What GET would answer now, without balances, or undefined for a 404. @throws {Problem} */
export function checkState(request: Request, current: object | undefined): void {
  checkConditions(request, current === undefined ? null : etagOf(JSON.stringify(current)));
}
