/** Bugs in the expiry step of an op. */

import type { ReplicaParts } from "../../../src/consensus/open-replica.ts";
import { eventsMax } from "../../../src/protocol/operations.ts";
import { noExpiry } from "../../../src/wire/expiry.ts";
import * as directed from "../seeds/directed.ts";
import { bookCanary } from "./books.ts";
import type { Canary } from "./canary.ts";

/** They need thousands of overdue lines, or only cost a round trip. consensus/overdue-holds.test.ts builds each situation. */
export const primaryBugs = {
  "step-takes-all-rows": {
    what: "the primary gives an expiry step more rows than its op has left",
    install({ replica }: ReplicaParts) {
      const holds = replica.primary["holds"];
      const rowsFor = holds.rowsFor.bind(holds);
      holds.rowsFor = (item, wall) => rowsFor(item, wall) && eventsMax;
    },
  },
  "pipeline-has-no-holds": {
    what: "the primary expects no deadline from ops that have not executed",
    install({ replica }: ReplicaParts) {
      replica.primary["holds"].onEntries = () => {};
    },
  },
  "full-op-without-pulse": {
    what: "a request that leaves its step no rows gets no pulse before it",
    install({ replica }: ReplicaParts) {
      replica.primary["holds"].needPulseBefore = () => false;
    },
  },
  "entries-meet-backlog": {
    what: "the primary logs entries although the last step has left overdue holds",
    install({ stateMachine }: ReplicaParts) {
      Object.defineProperty(stateMachine, "leftOverdueHolds", { value: false });
    },
  },
  "read-without-pulse": {
    what: "a read waits for an op that is too early to end its overdue hold",
    install({ replica }: ReplicaParts) {
      replica.primary["holds"].needPulseForRead = () => false;
    },
  },
};

const bugs: readonly Canary[] = [
  ...Object.entries(primaryBugs).map(
    ([name, bug]): Canary => ({ name, ...bug, replicasMin: 1, hasOwnTest: true }),
  ),
  bookCanary(
    "entries-pass-overdue",
    "an op executes its entries although its step has left an overdue hold",
    (books) => Object.defineProperty(books, "skipsEntries", { get: () => false, set() {} }),
  ),
  {
    name: "skip-outlasts-op",
    what: "after a step has left an overdue hold, later ops skip their entries too",
    replicasMin: 1,
    overrides: directed.entries,
    install({ stateMachine }) {
      stateMachine.beginOp = () => {};
    },
  },
  {
    name: "step-ignores-rows",
    what: "an expiry step takes more rows than its op has left for it",
    replicasMin: 1,
    install({ stateMachine }) {
      const endHolds = stateMachine.endHolds.bind(stateMachine);
      stateMachine.endHolds = (cutoff, rows, onDone) => endHolds(cutoff, rows + 63, onDone);
    },
  },
  {
    name: "entries-without-step",
    what: "the primary leaves out the expiry step if it expects no overdue hold",
    objection: /has no expiry step/,
    replicasMin: 1,
    overrides: directed.entries,
    install({ replica }) {
      const holds = replica.primary["holds"];
      const rowsFor = holds.rowsFor.bind(holds);
      holds.rowsFor = (item, wall) => rowsFor(item, wall) || noExpiry;
    },
  },
  {
    name: "endless-pulses",
    what: "once a transfer has been due, the primary never stops logging pulses",
    objection: /the log grows without end/,
    replicasMin: 1,
    overrides: directed.exactExpiries,
    install({ stateMachine }) {
      const transferDue = stateMachine.transferDue.bind(stateMachine);
      let wasDue = false;
      stateMachine.transferDue = (low, high) => {
        wasDue ||= transferDue(low, high);
        return wasDue;
      };
    },
  },
];

export const expiryCanaries = bugs.map((bug): Canary => ({ overrides: { books: true }, ...bug }));
