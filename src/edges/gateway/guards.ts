/**
 * Keeps foreign web pages out. A browser never adds a token by itself, so a gateway that demands tokens needs nothing
 * else. One without them trusts every program on its machine, and a browser there acts for any page that it shows:
 * `Origin` reveals such a page, and `Host` reveals one whose own name was made to resolve to this machine. A proxy acts for
 * other machines, and most proxies reveal that in a header.
 */
import type { IncomingHttpHeaders, IncomingMessage } from "node:http";
import { tokenFault } from "../../wire/access-messages.ts";
import { Problem } from "./problem.ts";

/** For every answer of the API. */
export const apiHeaders = {
  // A proxy that compresses would hold back the events of a stream.
  "cache-control": "no-store, no-transform",
  vary: "accept",
  "x-content-type-options": "nosniff",
};

/** Any port, because a tunnel may lead here. */
const localHost = /^(localhost|127(\.\d{1,3}){3}|\[::1\])(:\d{1,5})?$/i;

/** @param address - As in a URL. Names are not looked up, because the answer could be any address. */
export const isLoopback = (address: string): boolean => localHost.test(address);

/** @param isPage - Other sites may link to it. @throws {Problem} */
export function checkLocal(headers: IncomingHttpHeaders, scheme: string, isPage: boolean): void {
  const { host = "", origin, "sec-fetch-site": site = "none" } = headers;
  if (!isLoopback(host)) {
    const detail = "a gateway without tokens answers only as localhost, 127.0.0.1 or [::1]";
    throw new Problem(403, "foreign_host", detail);
  }
  const isOwnSite = isPage || site === "none" || site === "same-origin";
  if (!isOwnSite || (origin !== undefined && origin !== `${scheme}://${host}`)) {
    throw new Problem(403, "foreign_origin", "pages of other sites may not use this gateway");
  }
}

/** The standard headers, the X-Forwarded family, and those in which proxies and CDNs name the caller. */
const proxyHeader =
  /forwarded|^via$|^cdn-loop$|(client|real|connecting|remote|originating)-?(ip|addr)|^x-envoy-|^x-original-/;

/** A bare `proxy_pass` of nginx adds no header, but speaks HTTP/1.0, which hardly any client does. @throws {Problem} */
export function checkDirect({ headers, httpVersion }: IncomingMessage): void {
  const name = Object.keys(headers).find((each) => proxyHeader.test(each));
  if (name === undefined && httpVersion !== "1.0") return;
  const sign = name === undefined ? "HTTP/1.0 suggests" : `the header ${name} shows`;
  const detail =
    `${sign} a proxy, and all its callers would have all rights; run 'pacioli gateway' with ` +
    "--tls-ca so that they need tokens, or add --insecure";
  throw new Problem(403, "foreign_host", detail);
}

/** Null if none is required. @throws {Problem} */
export function tokenOf({ authorization }: IncomingHttpHeaders, required: boolean): string | null {
  const token = authorization === undefined ? undefined : /^bearer +(.*)/i.exec(authorization)?.[1];
  if (required) {
    if (token !== undefined && tokenFault(token) === null) return token;
    throw new Problem(401, "unauthenticated", "send a token, as 'Authorization: Bearer TOKEN'");
  }
  if (token === undefined) return null;
  // Ignoring it would let a read-only token post.
  const detail = "this gateway cannot have tokens checked; send none, or start it with --tls-ca";
  throw new Problem(400, "token_unchecked", detail);
}
