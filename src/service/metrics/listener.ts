/**
 * The HTTP listener of `--metrics`: /metrics, /livez and /readyz, for any process that has a registry and two probes.
 *
 * It shares a thread with the work that it reports on, so its cost has limits, whatever its clients do:
 * - A connection carries one request and has a deadline, which covers slow senders and slow readers.
 * - When connections run out, the oldest is closed. Refusing the newest would let idle connections fail a liveness
 *   probe, and so restart a healthy process.
 * - Scrapes that arrive together share one rendering, and renderings are `renderGapMs` apart. A scrape waits for the
 *   next rendering, so it never gets old values.
 * - An error while answering is logged and answered with status 500. It never ends the process.
 */
import { once } from "node:events";
import { createServer, type IncomingMessage, type ServerResponse } from "node:http";
import type { AddressInfo, Socket } from "node:net";
import { setTimeout as sleep } from "node:timers/promises";
import type { Registry } from "prom-client";
import { metricsConnectionsMax } from "../../core/limits.ts";
import type { Log } from "../../core/log.ts";
import { formatAddress, type SocketAddress } from "../../wire/addresses.ts";
import { hostToListenOn } from "../listening.ts";

/** Request line and headers together. Bytes. */
export const headerBytesMax = 8 * 1024;
/** From accepting a connection to the last byte of its answer. Prometheus gives up after as long by default. */
const connectionMsMax = 10_000;
const renderGapMs = 100;

const plainText = "text/plain; charset=utf-8";

/** Returns null if all is well, otherwise one line that says what is wrong. */
export type Probe = () => string | null;

export interface ListenerOptions {
  readonly address: SocketAddress;
  readonly registry: Registry;
  /** Fails only for problems that a restart can fix. */
  readonly live: Probe;
  readonly ready: Probe;
  /** Fetches values that cannot be read synchronously, before each rendering. Must not take long. */
  readonly beforeScrape?: () => Promise<void>;
  readonly log: Log;
  /** For tests. Default: `connectionMsMax`. */
  readonly deadlineMs?: number;
}

export class MetricsListener {
  private readonly server = createServer({ maxHeaderSize: headerBytesMax });
  /** Open connections, oldest first, and whether each has sent its request. */
  private readonly connections = new Map<Socket, boolean>();
  private rendering: Promise<string> | null = null;
  private renderedAtMs = Number.NEGATIVE_INFINITY;
  private failureLogged = false;

  private constructor(private readonly options: ListenerOptions) {
    this.server.on("connection", (socket) => this.admit(socket));
    // Node would answer an unknown `Expect` itself, any number of times per connection.
    for (const event of ["request", "checkExpectation"]) {
      this.server.on(event, (request, response) => this.onRequest(request, response));
    }
  }

  /** Resolves once it listens. Rejects with the system's error, which has a `code` such as EADDRINUSE. */
  static async start(options: ListenerOptions): Promise<MetricsListener> {
    const listener = new MetricsListener(options);
    const { server } = listener;
    const host = await hostToListenOn(options.address.host);
    await once(server.listen(options.address.port, host), "listening");
    server.on("error", (error) => listener.logFailure(error));
    options.log("info", `metrics at http://${formatAddress(host, listener.port)}/metrics`);
    return listener;
  }

  get port(): number {
    return (this.server.address() as AddressInfo).port;
  }

  /** Closes the port and every connection, so that nothing here keeps the process alive. */
  close(): void {
    this.server.close();
    for (const socket of this.connections.keys()) socket.destroy();
  }

  private admit(socket: Socket): void {
    const { connections } = this;
    if (connections.size === metricsConnectionsMax) {
      const [oldest] = connections.keys();
      connections.delete(oldest!);
      oldest!.destroy();
    }
    connections.set(socket, false);
    const deadline = setTimeout(() => socket.destroy(), this.options.deadlineMs ?? connectionMsMax);
    socket.once("close", () => {
      clearTimeout(deadline);
      connections.delete(socket);
    });
  }

  private onRequest(request: IncomingMessage, response: ServerResponse): void {
    const { socket } = request;
    if (this.connections.get(socket) !== false) {
      socket.destroy();
      return;
    }
    this.connections.set(socket, true);
    this.answer(request, response).catch((error: unknown) => {
      this.logFailure(error);
      if (response.headersSent) socket.destroy();
      else send(response, 500, "internal error; see the log\n");
    });
  }

  private async answer({ method, url }: IncomingMessage, response: ServerResponse): Promise<void> {
    const { registry, live, ready } = this.options;
    if (method !== "GET" && method !== "HEAD") {
      send(response.setHeader("Allow", "GET, HEAD"), 405, "use GET\n");
      return;
    }
    const [path] = (url ?? "").split("?", 1);
    if (path === "/metrics") {
      this.rendering ??= this.render().finally(() => {
        this.rendering = null;
      });
      send(response, 200, await this.rendering, registry.contentType);
    } else if (path === "/livez" || path === "/readyz") {
      const problem = path === "/livez" ? live() : ready();
      send(response, problem === null ? 200 : 503, `${problem ?? "ok"}\n`);
    } else {
      send(response, 404, "the paths are /metrics, /livez and /readyz\n");
    }
  }

  private async render(): Promise<string> {
    const waitMs = this.renderedAtMs + renderGapMs - performance.now();
    if (waitMs > 0) await sleep(waitMs);
    await this.options.beforeScrape?.();
    this.renderedAtMs = performance.now();
    return this.options.registry.metrics();
  }

  /** Only the first, because clients decide how often it happens. */
  private logFailure(error: unknown): void {
    if (this.failureLogged) return;
    this.failureLogged = true;
    this.options.log(
      "error",
      `the metrics listener could not answer a request: ${String(error)}`,
      "metrics_failed",
    );
  }
}

function send(response: ServerResponse, status: number, body: string, type = plainText): void {
  response.writeHead(status, {
    "Content-Type": type,
    "Content-Length": Buffer.byteLength(body),
    "Cache-Control": "no-store",
    "X-Content-Type-Options": "nosniff",
    Connection: "close",
  });
  response.end(body);
}
