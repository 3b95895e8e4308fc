/** Bugs in what our own client does after a failover, a timeout or an eviction. The replicas are correct. */

import { Connection } from "../../../src/client/connection.ts";
import * as directed from "../seeds/directed.ts";
import type { Canary } from "./canary.ts";

const oneReplica: Canary = {
  name: "one-replica",
  what: "a client never sends a request to another replica than the first",
  objection: /before the primary/,
  replicasMin: 3,
  install: () => {},
  installClient(client) {
    const session = client["session"];
    const links = session["peers"].links;
    const sendCopy = session["courier"]["sendCopy"].bind(session["courier"]);
    session["courier"]["sendCopy"] = (flight, nowMs) => {
      Object.assign(session["peers"], { links: links.slice(0, 1) });
      const isSent = sendCopy(flight, nowMs);
      Object.assign(session["peers"], { links });
      return isSent;
    };
  },
};

const timeoutSaysNone: Canary = {
  name: "timeout-says-none",
  what: "a call that times out in flight is reported as not executed",
  replicasMin: 3,
  install: () => {},
  installClient(client) {
    const remove = client.remove.bind(client);
    client.remove = (call) => {
      remove(call);
      return "none";
    };
  },
};

const evictionSaysNone: Canary = {
  name: "eviction-says-none",
  what: "a call in flight at an eviction is reported as not executed",
  replicasMin: 3,
  overrides: directed.evictedPrograms,
  install: () => {},
  installClient(client) {
    const evicted = client.evicted.bind(client);
    client.evicted = (code) => {
      client["recall"](() => true);
      evicted(code);
    };
  },
};

const evictionForgetsQueue: Canary = {
  name: "eviction-forgets-queue",
  what: "an eviction leaves queued calls unsettled",
  replicasMin: 3,
  overrides: directed.evictedPrograms,
  install: () => {},
  installClient(client) {
    const evicted = client.evicted.bind(client);
    client.evicted = (code) => {
      client["batches"] = [];
      evicted(code);
    };
  },
};

const removeFromFirstBatch: Canary = {
  name: "remove-from-first-batch",
  what: "a cancelled call is still sent unless it is in the first queued batch",
  replicasMin: 3,
  overrides: directed.waitingCalls,
  install: () => {},
  installClient(client) {
    const remove = client.remove.bind(client);
    client.remove = (call) => {
      const index = client["batches"].findIndex(({ calls }) => calls.includes(call));
      return index > 0 ? "none" : remove(call);
    };
  },
};

const keepPartialMessage: Canary = {
  name: "keep-partial-message",
  what: "a new connection keeps the partial message of the old one",
  replicasMin: 3,
  overrides: directed.brokenConnections,
  install: () => {},
  installClient(client) {
    for (const link of client["session"]["peers"].links) {
      if (!(link instanceof Connection)) continue;
      const connect = link.connect.bind(link);
      link.connect = () => {
        const partial = { filled: link["filled"], size: link["size"] };
        connect();
        Object.assign(link, partial);
      };
    }
  },
};

export const clientFailureCanaries: readonly Canary[] = [
  oneReplica,
  timeoutSaysNone,
  evictionSaysNone,
  evictionForgetsQueue,
  removeFromFirstBatch,
  keepPartialMessage,
];
