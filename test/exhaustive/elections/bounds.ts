/** How far the searches of elections go. Each round multiplies the states by about twenty, so no search has everything. */
import type { Fault } from "./state.ts";

export interface Bounds {
  readonly rounds: number;
  /**
   * A number: the disks know at most so many new prepares, and every step yields states.
   * `checkpoints`: a round takes one request, two checkpoints' worth, or more than a journal holds.
   */
  readonly ops: number | "checkpoints";
  /** The faults of one history are a part of one of these lists. */
  readonly faults: readonly (readonly Fault[])[];
  /** Every history begins with a round that has this fault. */
  readonly firstFault?: Fault;
}

export const fullBounds = {
  views: { rounds: 3, ops: 2, faults: [] },
  "two-faults": {
    rounds: 2,
    ops: 1,
    faults: [
      ["lost file", "damage"],
      ["lost file", "late messages"],
    ],
  },
  "one-fault": { rounds: 2, ops: 2, faults: [["lost file"], ["late messages"]] },
  damage: { rounds: 2, ops: 2, faults: [["damage"]] },
  handover: {
    rounds: 2,
    ops: 1,
    faults: [["handover", "lost file", "late messages"]],
    firstFault: "handover",
  },
  "late-state": { rounds: 2, ops: 1, faults: [["late state", "damage"]] },
  sync: { rounds: 2, ops: "checkpoints", faults: [["lost file"]] },
} as const satisfies Record<string, Bounds>;

/** For each fix that the search of recoveries does not reach, the search whose bounds include its faults. */
export const searchOfCanary: Readonly<Record<string, keyof typeof fullBounds>> = {
  "nack-outranks-copy": "views",
  "sync-skips-vote": "sync",
  "sync-acks-ahead": "sync",
  "sync-unguarded": "sync",
  "voteless-not-asked": "two-faults",
  "rebuilt-in-same-view": "two-faults",
  "old-pong-counts": "two-faults",
};
