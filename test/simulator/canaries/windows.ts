/** Mistakes in sessions that have several requests in flight. */

import type { ReplicaParts } from "../../../src/consensus/open-replica.ts";
import { requestHeader } from "../../../src/wire/header.ts";
import * as directed from "../seeds/directed.ts";
import type { Canary } from "./canary.ts";

function canary(name: string, what: string, install: Canary["install"]): Canary {
  return { name, what, replicasMin: 1, overrides: { books: true }, install };
}

export function outliveSessions({ sessions }: ReplicaParts): void {
  const skips = sessions.skips.bind(sessions);
  sessions.skips = (slot, previous) => slot !== -1 && skips(slot, previous);
}

export const windowCanaries: readonly Canary[] = [
  canary(
    "window-never-stops",
    "a write passes one that has left items to send again",
    ({ replica }) => {
      replica.executor["isFinished"] = () => true;
    },
  ),
  canary(
    "window-ignores-stop",
    "a write executes behind a reply that has stopped its window",
    ({ sessions }) => {
      sessions.skips = (slot, previous) =>
        previous !== 0 && (slot === -1 || sessions.request(slot) !== previous);
    },
  ),
  canary(
    "window-any-order",
    "a write executes although the one that it names has not",
    ({ sessions }) => {
      const skips = sessions.skips.bind(sessions);
      sessions.skips = (slot, previous) =>
        skips(slot, slot === -1 || previous === 0 ? previous : sessions.request(slot));
    },
  ),
  {
    name: "window-outlives-session",
    what: "the rest of a window executes after its session has ended",
    replicasMin: 1,
    hasOwnTest: true,
    install: outliveSessions,
  },
  {
    ...canary(
      "window-begins-twice",
      "a repeated write is queued again behind a stopped window",
      ({ replica }) => {
        const { clientsInFlight } = replica.primary;
        clientsInFlight.lastOf = () => 0;
      },
    ),
    overrides: directed.repeatedWindows,
  },
  canary("window-repeats-latest", "only a session's latest reply is sent again", ({ sessions }) => {
    sessions.windows.find = () => null;
  }),
  canary(
    "window-lost-at-start",
    "a replica opens a checkpoint without its windows",
    ({ sessions }) => {
      sessions.windows.restore = () => true;
    },
  ),
  canary(
    "read-passes-named-write",
    "a read does not wait for the write that it names",
    ({ replica: { reads } }) => {
      const mustPark = reads["mustPark"].bind(reads);
      reads["mustPark"] = (read) => read.words[requestHeader.word.previous] === 0 && mustPark(read);
    },
  ),
];
