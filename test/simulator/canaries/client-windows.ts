/** Bugs in how our own client keeps the order of calls that overlap (src/client/order.ts). The replicas are correct. */

import { isWrite } from "../../../src/client/order.ts";
import type { Queue } from "../../../src/client/queue.ts";
import * as directed from "../seeds/directed.ts";
import type { Canary } from "./canary.ts";

function ofClient(
  name: string,
  what: string,
  objection: RegExp,
  installClient: (client: Queue) => void,
): Canary {
  return { name, what, objection, replicasMin: 3, install: () => {}, installClient };
}

const readNamesNoWrite = {
  ...ofClient(
    "read-names-no-write",
    "a read does not wait for the writes in flight",
    /misses the earlier/,
    (client) => {
      const requestsBefore = client["requestsBefore"].bind(client);
      client["requestsBefore"] = (reads) => requestsBefore(reads).filter((one) => !isWrite(one));
    },
  ),
  overrides: directed.busyPrograms,
};

const writePassesRead = {
  ...ofClient(
    "write-passes-read",
    "a write does not wait for the reads in flight",
    /sees the later/,
    (client) => {
      const send = client["send"].bind(client);
      client["send"] = (members) => {
        const isSent = send(members);
        if (isSent && !isWrite(members[0]!))
          Object.assign(members[0]!.calls[0]!, { scope: { book: "", follows: true } });
        return isSent;
      };
    },
  ),
  overrides: directed.busyPrograms,
};

const readsInAnyOrder = {
  ...ofClient(
    "reads-in-any-order",
    "a read does not wait for the reads in flight",
    /lookup \d+ (is answered after|is older than)/,
    (client) => {
      const requestsBefore = client["requestsBefore"].bind(client);
      client["requestsBefore"] = (reads) => requestsBefore(reads).filter(isWrite);
    },
  ),
  overrides: directed.busyPrograms,
};

const windowSentAnew = ofClient(
  "window-sent-anew",
  "the writes behind one that was repeated count as skipped, and go into new requests",
  /./,
  ({ session }) => {
    const flights = session["flights"];
    const complete = flights.complete.bind(flights);
    flights.complete = (flight, view, op) =>
      flight.sends > 1 ? flights.breakAt(flight) : complete(flight, view, op);
  },
);

const newestWriteFirst = ofClient(
  "newest-write-first",
  "a place in the window goes to the newest write that waits",
  /was created before/,
  (client) => {
    const place = client["place"].bind(client);
    client["place"] = (...call) => {
      place(...call);
      client["batches"].at(-1)!["wasSent"] = true;
    };
    client["companyOf"] = (free) => [free.every(isWrite) ? free.at(-1)! : free[0]!];
  },
);

export const clientWindowCanaries: readonly Canary[] = [
  readNamesNoWrite,
  writePassesRead,
  readsInAnyOrder,
  windowSentAnew,
  newestWriteFirst,
];
