/** The code of our client that a simulated program runs: today's, or that of the last release from its package. */
import { begin, checkOptions } from "../../../src/client/call.ts";
import { Connection } from "../../../src/client/connection.ts";
import { Queue } from "../../../src/client/queue.ts";
import { RequestError } from "../../../src/core/request-error.ts";
import { lastRelease, releasedModule } from "../../releases/modules.ts";

export const currentClient = { begin, checkOptions, Connection, Queue, RequestError };
export type ClientLibrary = typeof currentClient;

export function releasedClient(): ClientLibrary {
  const module = (path: string): ClientLibrary => releasedModule(lastRelease, path);
  return {
    ...module("client/call.js"),
    Connection: module("client/connection.js").Connection,
    Queue: module("client/queue.js").Queue,
    RequestError: module("core/request-error.js").RequestError,
  };
}
