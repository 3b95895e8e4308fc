/** Bugs in the expiry step of an op. */
import { noExpiry } from "../../../src/wire/expiry.ts";
import { bookCanary } from "./books.ts";
import type { Canary } from "./canary.ts";

const bugs: readonly Canary[] = [
  bookCanary(
    "entries-pass-overdue",
    "an op executes its entries although its step has left an overdue hold",
    (books) => Object.defineProperty(books, "skipsEntries", { get: () => false, set() {} }),
  ),
  {
    name: "skip-outlasts-op",
    what: "after a step has left an overdue hold, later ops skip their entries too",
    replicasMin: 1,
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
    install({ replica }) {
      const holds = replica.primary["holds"];
      const rowsFor = holds.rowsFor.bind(holds);
      holds.rowsFor = (item, wall) => rowsFor(item, wall) || noExpiry;
    },
  },
];

export const expiryCanaries = bugs.map((bug): Canary => ({ ...bug, overrides: { books: true } }));
