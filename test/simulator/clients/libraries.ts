/** The code of our client that a simulated program runs: today's, or that of a release from its package. */
import { begin, checkOptions } from "../../../src/client/call.ts";
import { Connection } from "../../../src/client/connection.ts";
import { Queue } from "../../../src/client/queue.ts";
import type { Prng } from "../../../src/core/prng.ts";
import { RequestError } from "../../../src/core/request-error.ts";
import { lastRelease, releasedModule } from "../../releases/modules.ts";

export const currentClient = { begin, checkOptions, Connection, Queue, RequestError };
export type ClientLibrary = typeof currentClient;

/**
 * The last release's, or that of 0.4.0. The sessions of 0.4.0 lack the properties of windows and full disks, which so
 * count as false.
 */
export function releasedClient(random: Prng): ClientLibrary {
  const release = random.chance(0.5) ? lastRelease : "6217dd75";
  const module = (path: string): ClientLibrary => releasedModule(release, path);
  return {
    ...module("client/call.js"),
    Connection: module("client/connection.js").Connection,
    Queue: module("client/queue.js").Queue,
    RequestError: module("core/request-error.js").RequestError,
  };
}
