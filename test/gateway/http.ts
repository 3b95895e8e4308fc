/** A gateway in this process, and a caller that checks every answer of the API against the OpenAPI document. */
import { once } from "node:events";
import { type IncomingMessage, request } from "node:http";
import { connect } from "node:net";
import { text as textOf } from "node:stream/consumers";
import { setTimeout as sleep } from "node:timers/promises";
import { Compile } from "typebox/schema";
import { onTestFinished } from "vitest";
import { Gateway, type GatewayOptions } from "../../src/edges/gateway/gateway.ts";
import { openApiOf } from "../../src/edges/gateway/openapi.ts";
import { routes } from "../../src/edges/gateway/routes.ts";
import { Disturbed, repeatIfDisturbed } from "../support/repeat.ts";

const host = "127.0.0.1";
const { paths, components } = JSON.parse(JSON.stringify(openApiOf(routes)));
const patterns = routes.map(
  ({ path }) => new RegExp(`^${path.replace(/\{\w+\}/g, "[^/?]*")}(\\?|$)`),
);
const compiled = new Map<string, { Check(value: unknown): boolean }>();

function isDocumented(method: string, path: string, status: number, type: string, body: unknown) {
  const route = routes.find((one, at) => one.method === method && patterns[at]!.test(path));
  if (route === undefined) return status < 400 || type === "application/problem+json";
  const response = paths[route.path][method.toLowerCase()].responses[status];
  if (status === 204 || status === 304) return response !== undefined && body === "";
  const schema = response?.content[type]?.schema;
  if (schema === undefined) return false;
  const name = JSON.stringify(schema);
  if (!compiled.has(name)) compiled.set(name, Compile({ ...schema, components }));
  return compiled.get(name)!.Check(body);
}

type Headers = Readonly<Record<string, string>>;
export const bearer = (token: string): Headers => ({ authorization: `Bearer ${token}` });

export class Api {
  readonly port: number;

  constructor(
    url: string,
    private readonly headers: Headers = {},
    /** Of the gateway. */
    private readonly timeoutMs = Number.POSITIVE_INFINITY,
  ) {
    this.port = Number(new URL(url).port);
  }

  with(headers: Headers): Api {
    return new Api(`http://${host}:${this.port}`, { ...this.headers, ...headers }, this.timeoutMs);
  }

  /** The path is sent as it is, and so is a body of bytes. */
  open(method: string, path: string, body?: unknown): Promise<IncomingMessage> {
    const headers = {
      ...(body !== undefined && { "content-type": "application/json" }),
      ...this.headers,
    };
    return new Promise((resolve, reject) => {
      request({ host, port: this.port, method, path, headers }, resolve)
        .on("error", reject)
        .end(body instanceof Uint8Array ? body : JSON.stringify(body));
    });
  }

  async send(method: string, path: string, sent?: unknown) {
    const response = await this.open(method, path, sent);
    const { statusCode: status = 0, headers } = response;
    const [type = ""] = (headers["content-type"] ?? "").split(";");
    if (type === "text/event-stream") response.destroy();
    const text = response.destroyed ? "" : await textOf(response);
    const body = type.endsWith("json") ? JSON.parse(text) : text;
    if (!isDocumented(method, path, status, type, body)) {
      throw new Error(
        `${method} ${path} ${JSON.stringify(sent)} got the undocumented ${status} ${text}`,
      );
    }
    return {
      status,
      headers,
      body,
      outcome: status < 400 ? String(status) : `${status} ${body.code}`,
    };
  }

  get(path: string) {
    return this.send("GET", path);
  }

  put(path: string, body: unknown) {
    return this.send("PUT", path, body);
  }

  /** Like `send`, for a gateway whose short timeout a busy machine may exceed. */
  insist(method: string, path: string, body?: unknown) {
    return this.inTime(
      () => this.send(method, path, body),
      ({ status }) => status,
    );
  }

  /** The same for the `open` of a GET. */
  insistOnStream(path: string): Promise<IncomingMessage> {
    return this.inTime(
      () => this.open("GET", path),
      ({ statusCode }) => statusCode,
    );
  }

  private inTime<T>(call: () => Promise<T>, statusOf: (answer: T) => number | undefined) {
    return repeatIfDisturbed(async (repeats) => {
      // As `retry-after` asks.
      if (repeats > 0) await sleep(1000);
      const startMs = performance.now();
      const answer = await call();
      const tookMs = Math.round(performance.now() - startMs);
      // A connection has a little less than the timeout.
      if (statusOf(answer) === 503 && tookMs >= 0.8 * this.timeoutMs)
        throw new Disturbed(`the gateway timed out after ${tookMs} ms`);
      return answer;
    });
  }

  /** Sends any bytes. `answer` has all that arrives until the connection closes. */
  raw(bytes: string) {
    let text = "";
    const socket = connect(this.port, host).on("error", () => {});
    socket.on("data", (chunk) => {
      text += chunk;
    });
    socket.write(bytes);
    return {
      socket,
      answer: once(socket, "close").then(
        () => text,
        () => text,
      ),
    };
  }
}

/** It stops after the test. */
export async function startGateway(port: number, options: Partial<GatewayOptions> = {}) {
  const logged: string[] = [];
  const { timeoutMs = 60_000 } = options;
  const gateway = await Gateway.start({
    addresses: [{ host, port }],
    cluster: 0n,
    listen: { host, port: 0 },
    sessionsMax: 8,
    timeoutMs,
    log: (_level: string, text: string) => void logged.push(text),
    ...options,
  });
  onTestFinished(() => gateway.stop(0));
  return { gateway, logged, api: new Api(gateway.url, {}, timeoutMs) };
}

/** The head of a PUT whose body is still to come. */
export const putHead = (path: string, bytes: number, more = ""): string =>
  `PUT ${path} HTTP/1.1\r\nhost: localhost\r\ncontent-type: application/json\r\ncontent-length: ${bytes}\r\n${more}\r\n`;
