/** Fastify, set up with the gateway's limits, so that even what never reaches a route is answered as a problem. */
import type { Server } from "node:http";
import type { Socket } from "node:net";
import Fastify, { type FastifyInstance, type FastifyReply } from "fastify";
import type { Credentials } from "../../wire/credentials.ts";
import { apiHeaders } from "./guards.ts";
import { isMergePatch, mergePatchType, parseBody } from "./json-body.ts";
import { limits } from "./limits.ts";
import { malformed, Problem, problemType } from "./problem.ts";
import { badUrl } from "./validation.ts";

export const bodyTooLarge = new Problem(
  413,
  "too_large",
  `the body may have at most ${limits.bodyBytes} bytes`,
);

const bodyTypes = ["application/json", mergePatchType];
const notJson = new Problem(415, "not_json", "send the body with 'Content-Type: application/json'");
const encodedBody = new Problem(415, "not_json", "send the body without a Content-Encoding");

export const secureOptionsOf = ({ cert, key }: Credentials) =>
  ({ cert, key, minVersion: "TLSv1.3" }) as const;

export function sendProblem(reply: FastifyReply, problem: Problem): void {
  const { status } = problem;
  if (status === 304) return void reply.code(status).send();
  if (problem === encodedBody) reply.header("accept-encoding", "identity");
  if (problem === notJson && reply.request.method === "PATCH")
    reply.header("accept-patch", bodyTypes.join(", "));
  if (status === 401) reply.header("www-authenticate", "Bearer");
  if (status === 429 || status === 503) reply.header("retry-after", "1");
  reply.code(status).headers(apiHeaders).type(problemType).send(JSON.stringify(problem));
}

/** For Fastify's errors in reading a body. Null for all others. */
export function problemOfReading(error: unknown): Problem | null {
  const { statusCode = 500, message = "" } = error as { statusCode?: number; message?: string };
  if (statusCode === 413) return bodyTooLarge;
  if (statusCode !== 415) return statusCode < 500 ? malformed(message) : null;
  return notJson;
}

const connectionProblems: Readonly<Record<string, Problem>> = {
  ERR_HTTP_REQUEST_TIMEOUT: new Problem(408, "timeout", "the request arrived too slowly"),
  HPE_HEADER_OVERFLOW: new Problem(
    431,
    "too_large",
    `the URL and headers may have at most ${limits.headerBytes} bytes`,
  ),
};

function endConnection({ code }: { code: string }, socket: Socket): void {
  const problem = connectionProblems[code] ?? malformed("the request is not valid HTTP");
  // Node.js has no public name for the response that is due. If its request is complete, it may be booked, and the
  // caller would take this 4xx for its answer.
  const due = (socket as { _httpMessage?: FastifyReply["raw"] | null })._httpMessage;
  if (socket.writable && !due?.req.complete && !due?.headersSent) {
    const body = JSON.stringify(problem);
    socket.write(
      `HTTP/1.1 ${problem.status} ${problem.title}\r\nconnection: close\r\n` +
        `content-type: ${problemType}\r\ncontent-length: ${body.length}\r\n\r\n${body}`,
    );
  }
  socket.destroy();
}

/** With these, Fastify does not load its own compilers, and the bundle leaves them out. */
function noCompiler(): never {
  throw new Error("routes check their requests with validation.ts");
}

export function createHttpServer(
  https: Credentials | undefined,
  requestMs: number,
): FastifyInstance {
  const http = {
    maxHeaderSize: limits.headerBytes,
    headersTimeout: requestMs,
    connectionsCheckingInterval: Math.ceil(requestMs / 10),
  };
  const app = Fastify<Server>({
    http,
    ...(https && { https: { ...http, ...secureOptionsOf(https), handshakeTimeout: requestMs } }),
    bodyLimit: limits.bodyBytes,
    requestTimeout: requestMs,
    connectionTimeout: limits.idleMs,
    keepAliveTimeout: limits.idleMs,
    return503OnClosing: false,
    forceCloseConnections: false,
    exposeHeadRoutes: false,
    routerOptions: { maxParamLength: limits.headerBytes, querystringParser: () => ({}) },
    schemaController: {
      compilersFactory: { buildValidator: noCompiler, buildSerializer: noCompiler },
    },
    clientErrorHandler: endConnection,
    frameworkErrors: (_error, _request, reply) => sendProblem(reply, badUrl),
  });
  app.removeAllContentTypeParsers();
  app.addContentTypeParser(bodyTypes, { parseAs: "buffer" }, (request, bytes, done) => {
    let body: unknown;
    try {
      if (request.method !== "PATCH" && isMergePatch(request)) throw notJson;
      body = parseBody(bytes as Buffer);
    } catch (problem) {
      const { "content-encoding": encoding = "identity" } = request.headers;
      return done((encoding === "identity" ? problem : encodedBody) as Error);
    }
    done(null, body);
  });
  return app;
}
