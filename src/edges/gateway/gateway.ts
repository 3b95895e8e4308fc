/**
 * The HTTP API and the console. The gateway is a client of the cluster and stores nothing, so any number can run.
 *
 *     request ─▶ guards ─▶ admission ─▶ body ─▶ schemas ─▶ route ─▶ the caller's own session ─▶ cluster
 */
import { setMaxListeners } from "node:events";
import type { Server as HttpsServer } from "node:https";
import type { AddressInfo, Socket } from "node:net";
import { setImmediate } from "node:timers/promises";
import type {
  FastifyInstance,
  FastifyReply,
  FastifyRequest,
  HTTPMethods,
  preParsingHookHandler,
} from "fastify";
import { assert } from "../../core/assert.ts";
import type { Log, LogCode } from "../../core/log.ts";
import { RequestError } from "../../core/request-error.ts";
import { firstLookups } from "../../dial/first-lookups.ts";
import { VanishWatch } from "../../dial/vanish-watch.ts";
import { hostToListenOn } from "../../service/listening.ts";
import { LatencyHistogram } from "../../service/metrics/latency-histogram.ts";
import { formatAddress, type SocketAddress } from "../../wire/addresses.ts";
import type { Credentials } from "../../wire/credentials.ts";
import { Admission, type Visit } from "./admission.ts";
import type { ClusterOptions } from "./bearer.ts";
import { Caller } from "./caller.ts";
import { checkConditions, etagOfAnswer, isRead, untagged } from "./conditions.ts";
import { Connections } from "./connections.ts";
import { sendConsoleFile } from "./console-files.ts";
import { tickToKeep } from "./fast-ticks.ts";
import { apiHeaders, checkDirect, checkLocal, isLoopback, tokenOf } from "./guards.ts";
import {
  bodyTooLarge,
  createHttpServer,
  problemOfReading,
  secureOptionsOf,
  sendProblem,
} from "./http-server.ts";
import { limits } from "./limits.ts";
import { openApiOf } from "./openapi.ts";
import { outcomeUnknown, overloaded, Problem, problemOf } from "./problem.ts";
import type { Route } from "./route.ts";
import { routes } from "./routes.ts";
import { object } from "./schemas.ts";
import { hasNull, respell, type Shape } from "./spellings.ts";
import { badUrl, checker, readQuery } from "./validation.ts";

declare module "fastify" {
  interface FastifyRequest {
    visit: Visit | null;
  }
}

export interface GatewayOptions extends ClusterOptions {
  readonly listen: SocketAddress;
  readonly https?: Credentials | undefined;
  /** Without tokens: also answer requests that a proxy has forwarded. Default: no. */
  readonly insecure?: boolean;
  readonly sessionsMax: number;
  readonly log: Log;
  /** Another reason not to be ready, or null. */
  readonly fault?: () => string | null;
  /** For tests. Default: `limits.requestMs`. */
  readonly requestMs?: number;
  /** For tests. Default: `limits.connections`. */
  readonly connectionsMax?: number;
  /** For tests. Default: `limits.linkLookMs`. */
  readonly linkLookMs?: number;
}

/** The answers of one operation. */
export class Tally {
  readonly byStatus = new Map<number, number>();
  readonly latency = new LatencyHistogram();

  record(status: number, durationMs: number): void {
    this.byStatus.set(status, (this.byStatus.get(status) ?? 0) + 1);
    this.latency.record(durationMs * 1e6);
  }
}

/** Between two log lines with the same code. */
const logGapMs = 10_000;
const jsonType = "application/json; charset=utf-8";
const methods: readonly HTTPMethods[] = ["GET", "HEAD", "PUT", "POST", "PATCH"];
/** Node.js reads other bytes as Latin-1, and the router cuts a path at "#". Either would change a key. */
const encodedUrl = /^[!"$-~]*$/;

/** Gives each chunk of a body without a stated length its room, and ends the reading if there is none. */
const weighChunks: preParsingHookHandler = ({ headers, visit }, reply, body, next) => {
  if (headers["content-length"] === undefined) {
    body.on("data", ({ length }: Buffer) => {
      // The rest of a refused body is discarded.
      if (reply.sent || visit!.ended) return;
      try {
        visit!.grow(length);
      } catch (problem) {
        // Fastify then drops what it has read, and answers. `destroy` would close the connection first.
        body.emit("error", problem);
      }
    });
  }
  next();
};

export class Gateway {
  url = "";
  /** Each token's session counts those that it notices. */
  restores = 0;
  readonly admission: Admission;
  readonly tallies = new Map<string, Tally>();
  readonly keptTick = tickToKeep();
  private arrivals: Promise<void> | null = null;
  private looking: NodeJS.Timeout | undefined;
  private openApi: Buffer | undefined;
  private readonly app: FastifyInstance;
  private readonly scheme: string;
  private readonly connections: Connections;
  private readonly stopping = new AbortController();
  private readonly loggedAtMs = new Map<LogCode, number>();

  /** @throws The system's error if the address cannot be used. */
  static async start(options: GatewayOptions): Promise<Gateway> {
    // Slow lookups would use up the time of the first request.
    void firstLookups(options.addresses);
    const { port } = options.listen;
    const host = await hostToListenOn(options.listen.host);
    const isLocal = isLoopback(formatAddress(host, port));
    assert(isLocal || options.tls !== undefined, "only loopback goes without tokens");
    const gateway = new Gateway(options);
    try {
      await gateway.app.listen({ host: /^localhost$/i.test(host) ? "127.0.0.1" : host, port });
    } catch (error) {
      gateway.admission.close();
      throw error;
    }
    gateway.app.server.on("error", ({ message }) =>
      gateway.logRarely("warn", `cannot accept an HTTP connection: ${message}`, "accept_failed"),
    );
    const bound = gateway.app.server.address() as AddressInfo;
    gateway.url = `${gateway.scheme}://${formatAddress(host, bound.port)}`;
    const watch = new VanishWatch(limits.silentLooksMax);
    const { linkLookMs = limits.linkLookMs } = options;
    gateway.looking = setInterval(() => watch.look(gateway.busySockets()), linkLookMs);
    return gateway;
  }

  private constructor(private readonly options: GatewayOptions) {
    setMaxListeners(0, this.stopping.signal);
    this.scheme = options.https === undefined ? "http" : "https";
    this.admission = new Admission({ ...options, onRestore: () => this.onRestore() });
    const app = createHttpServer(options.https, options.requestMs ?? limits.requestMs);
    this.app = app;
    this.connections = new Connections(options.connectionsMax ?? limits.connections, () =>
      this.busySockets(),
    );
    app.server.on("connection", (socket: Socket) =>
      this.connections.add(socket.setKeepAlive(true, limits.probeAfterMs)),
    );
    app.decorateRequest("visit", null);
    app.setErrorHandler((error, _request, reply) => this.fail(error, reply));
    // Not a handler, because Fastify would first read a body that nothing has admitted.
    app.addHook("onRequest", (request, reply, next) => {
      reply.headers(apiHeaders);
      if (request.is404) this.serveOther(request, reply);
      else next();
    });
    for (const route of routes) this.add(route);
  }

  /** Null if it is ready. The cluster does not count: without it, callers should still get their 503. */
  unready(): string | null {
    return this.stopping.signal.aborted ? "stopping" : (this.options.fault?.() ?? null);
  }

  /** For new connections. */
  useCertificate(https: Credentials): void {
    (this.app.server as HttpsServer).setSecureContext(secureOptionsOf(https));
  }

  /** Takes no new request, and gives those in progress this long. */
  async stop(graceMs: number): Promise<void> {
    this.stopping.abort();
    const untilMs = performance.now() + graceMs;
    // Browsers open connections in advance, which Node.js does not count as idle.
    const timer = setInterval(() => {
      if (this.admission.workBytes > 0 && performance.now() < untilMs) return;
      this.connections.closeAll();
    }, 20);
    await this.app.close();
    clearInterval(timer);
    clearInterval(this.looking);
    this.admission.close();
  }

  private busySockets(): Socket[] {
    return this.admission.visits.map(({ response }) => response.req.socket);
  }

  private add(route: Route): void {
    const { params = {}, query = {} } = route;
    const checkParams = checker("the path", object(params));
    const checkQuery = checker("the query", object(query));
    const checkBody = route.body && checker("the body", route.body);
    const { signal: stopping } = this.stopping;
    const tally = new Tally();
    this.tallies.set(route.id, tally);
    this.app.route({
      method: route.method === "GET" ? ["GET", "HEAD"] : route.method,
      url: route.path.replace(/\{(\w+)\}/g, ":$1"),
      onRequest: (request, { raw }, next) => {
        const startMs = performance.now();
        raw.on("finish", () => tally.record(raw.statusCode, performance.now() - startMs));
        const begin = (visit: Visit): void => {
          request.visit = visit;
          const { book } = checkParams(request.params) as { book?: string };
          if (visit.bearer.known || book === undefined) return void next();
          // The cluster judges a new token first, so that a stranger cannot hold room with a slow body.
          visit
            .during(() => visit.bearer.read(book, (books) => books.chart()))
            .then(() => next(), next);
        };
        const admitted = this.admit(route, request, raw);
        if (admitted instanceof Promise) admitted.then(begin).catch(next);
        else begin(admitted);
      },
      preParsing: route.body ? weighChunks : [],
      handler: (request, reply) => {
        const visit = request.visit!;
        // The handler of a patch needs its nulls too.
        const body = route.method === "PATCH" ? structuredClone(request.body) : request.body;
        const call = {
          params: request.params,
          query: checkQuery(readQuery(request.url, query)),
          body: checkBody?.(hasNull(body) ? respell(route.body as Shape, body) : body),
          caller: new Caller(visit),
          visit,
          reply,
          stopping,
        };
        if (!isRead(request) && !route.conditional) checkConditions(request, untagged);
        // Before the next body is read, so that the room of a refused list is free for that one.
        if (route.weightOf) visit.grow(route.weightOf(call.body));
        visit
          .during(() =>
            this.afterArrivals().then(() => {
              visit.checkWanted();
              return route.handle(call);
            }),
          )
          .then((result) => this.answer(route, result, reply))
          .catch((error: unknown) => this.fail(error, reply));
      },
    });
  }

  /**
   * Resolves once this turn of the event loop has read all connections. Their routes then run together, in the order of
   * arrival. Otherwise the first would take a request to the cluster for itself.
   */
  private afterArrivals(): Promise<void> {
    this.arrivals ??= setImmediate().then(() => {
      this.arrivals = null;
    });
    return this.arrivals;
  }

  /** @throws {Problem} */
  private answer(route: Route, result: unknown, reply: FastifyReply): void {
    const { request } = reply;
    const text = result === undefined ? "" : JSON.stringify(result);
    if (!request.visit!.holdAnswer(text.length))
      throw route.body ? outcomeUnknown : overloaded("unread answers");
    if (reply.sent) return;
    if (result === undefined) return void reply.code(204).send();
    if (isRead(request)) {
      const etag = route.conditional ? etagOfAnswer(result, text) : untagged;
      if (route.conditional) reply.header("etag", etag);
      checkConditions(request, etag);
    }
    reply.type(jsonType).send(text);
  }

  private fail(error: unknown, reply: FastifyReply): void {
    const { visit } = reply.request;
    const problem = this.explain(error, reply.request);
    if (reply.sent) reply.raw.destroy();
    else sendProblem(reply, problem);
    // A stranger must not keep its place by leaving its refusal unread.
    if (visit?.bearer.known) visit.pace.sending(0);
    else visit?.end();
  }

  /** @throws {Problem} */
  private admit(
    route: Route,
    { headers, url, raw }: FastifyRequest,
    response: FastifyReply["raw"],
  ): Visit | Promise<Visit> {
    const needsToken = this.options.tls !== undefined;
    if (!needsToken) this.checkCaller(raw, false);
    const token = tokenOf(headers, needsToken);
    if (!encodedUrl.test(url)) throw badUrl;
    if (this.stopping.signal.aborted) {
      throw new Problem(503, "unavailable", "the gateway is stopping; repeat the request");
    }
    // Node.js reads no more than the stated length. A body without one is weighed as it arrives.
    const bodyBytes = route.body ? Number(headers["content-length"] ?? 0) : 0;
    if (bodyBytes > limits.bodyBytes) throw bodyTooLarge;
    return this.admission.enterInTurn(
      token,
      (route.weight ?? limits.callBytes) + bodyBytes,
      response,
    );
  }

  /** For a gateway without tokens. @throws {Problem} */
  private checkCaller(request: FastifyRequest["raw"], isPage: boolean): void {
    if (this.options.insecure !== true) checkDirect(request);
    checkLocal(request.headers, this.scheme, isPage);
  }

  /** All that is no operation of the API. @throws {Problem} */
  private serveOther(request: FastifyRequest, reply: FastifyReply): void {
    const [url = ""] = request.url.split("?");
    // The description of the API shows nothing of the ledger, and needs no token either.
    if (this.options.tls === undefined && url === "/openapi.json")
      checkLocal(request.headers, this.scheme, true);
    else if (this.options.tls === undefined) this.checkCaller(request.raw, true);
    if (isRead(request) && !url.startsWith("/v1/")) {
      const fault = url === "/readyz" ? this.unready() : null;
      if (fault !== null) throw new Problem(503, "unavailable", fault);
      if (url === "/livez" || url === "/readyz") return void reply.send("ok\n");
      if (url === "/openapi.json") {
        this.openApi ??= Buffer.from(JSON.stringify(openApiOf(routes)));
        return void reply.type(jsonType).send(this.openApi);
      }
      if (sendConsoleFile(request, reply)) return;
    }
    const allowed = methods.filter((method) => this.app.findRoute({ method, url })).join(", ");
    if (allowed === "") {
      const detail =
        "there is no such route; see /openapi.json, and write a / in a key as %2F, which a proxy must not decode";
      throw new Problem(404, "unknown_route", detail);
    }
    reply.header("allow", allowed);
    throw new Problem(405, "unknown_route", `this route takes ${allowed}`);
  }

  private explain(error: unknown, request: FastifyRequest): Problem {
    const problem = problemOf(error, !isRead(request)) ?? problemOfReading(error);
    if (problem === null) {
      this.logRarely(
        "error",
        `a request failed: ${JSON.stringify((error as Error).stack)}`,
        "gateway_failed",
      );
      return new Problem(
        500,
        "internal",
        "the gateway failed, and the outcome is unknown; see its log",
      );
    }
    if (error instanceof RequestError && (problem.status === 503 || problem.status === 401)) {
      const code = problem.status === 401 ? "access_denied" : "gateway_upstream";
      this.logRarely("warn", `answering ${problem.status}: ${error.message}`, code);
    }
    return problem;
  }

  private onRestore(): void {
    this.restores += 1;
    const text =
      "the ledger was restored or replaced, so writes that were answered may be gone, unless it was only resized";
    this.logRarely("warn", text, "gateway_restore");
  }

  private logRarely(level: "warn" | "error", text: string, code: LogCode): void {
    const nowMs = performance.now();
    if (nowMs - (this.loggedAtMs.get(code) ?? -logGapMs) < logGapMs) return;
    this.loggedAtMs.set(code, nowMs);
    this.options.log(level, text, code);
  }
}
