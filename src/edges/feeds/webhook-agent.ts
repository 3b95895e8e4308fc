/**
 * Opens the connections of a webhook: directly, or through the proxy that Node.js's own requests would take.
 *
 * Invariants:
 * - Under the ban on clear text, neither a request nor a proxy's password leaves this machine without TLS.
 * - No message has the proxy's password.
 */
import http from "node:http";
import https from "node:https";
import { UserError } from "../../core/user-error.ts";
import { type ClearTextBan, type Dial, dialLocally, staysHere } from "./route.ts";

/** An idle connection is dropped before most receivers do that. */
const idleMs = 4000;

const hostOf = ({ hostname }: URL): string => hostname.replace(/^\[|\]$/g, "");
/** Somebody else looks these names up, so only their spelling counts. */
const meansLoopback = (url: URL): boolean => url.hostname === "localhost" || staysHere(hostOf(url));

/** The global agent has the variables only if `NODE_USE_ENV_PROXY` or `--use-env-proxy` asks for that. */
export function proxyFor(url: URL): URL | undefined {
  const { proxyEnv = {} }: http.AgentOptions = Reflect.get(http.globalAgent, "options");
  const name = url.protocol === "https:" ? "https_proxy" : "http_proxy";
  const proxy = proxyEnv[name] || proxyEnv[name.toUpperCase()];
  if (!proxy) return undefined;
  // Node.js does not export its reading of NO_PROXY, but a request for a proxy has a whole URL as its path.
  const options: http.AgentOptions = { proxyEnv: { ...proxyEnv, http_proxy: proxy } };
  const agent = Object.assign(new http.Agent(options), { createConnection() {} });
  const port = url.port || (url.protocol === "https:" ? 443 : 80);
  const neverSent = http.request({ host: hostOf(url), port, agent });
  return neverSent.path === "/" ? undefined : new URL(proxy);
}

/** Node.js quotes the proxy's whole URL if it gets no tunnel. */
export function withoutProxyLogin(error: Error, proxy: URL | undefined): Error {
  if (proxy === undefined || !error.message.includes(proxy.href)) return error;
  return new Error(error.message.replaceAll(proxy.href, proxy.origin));
}

export interface Way {
  readonly url: URL;
  readonly proxy: URL | undefined;
  readonly ban: ClearTextBan;
  /** The longest wait for a proxy's tunnel. */
  readonly timeoutMs: number;
}

/** @throws {UserError} */
export async function agentFor(
  { url, proxy, ban, timeoutMs }: Way,
  dial: Dial,
): Promise<http.Agent> {
  const isPlain = url.protocol === "http:";
  const { Agent } = isPlain ? http : https;
  const refusal = `${url.origin} would get the events in the clear beyond loopback; use https:// in --to, or ${ban}.`;
  if (proxy === undefined) {
    const own = isPlain && ban !== undefined ? await dialLocally(hostOf(url), dial, refusal) : dial;
    return new Agent({ ...own, keepAlive: true, timeout: idleMs });
  }
  if (ban !== undefined) {
    if (isPlain && !meansLoopback(url)) throw new UserError(refusal);
    const exposed = isPlain ? "the events" : (proxy.username || proxy.password) && "its password";
    if (exposed && proxy.protocol === "http:" && !meansLoopback(proxy))
      throw new UserError(
        `the proxy ${proxy.origin} would get ${exposed} in the clear; reach it with https://, add ${hostOf(url)} to NO_PROXY, or ${ban}.`,
      );
  }
  const proxyEnv = { http_proxy: proxy.href, https_proxy: proxy.href };
  // Node.js has one limit for an idle connection and for the opening of a tunnel.
  const options: http.AgentOptions = { proxyEnv, keepAlive: true, timeout: timeoutMs };
  return new Agent(options);
}
