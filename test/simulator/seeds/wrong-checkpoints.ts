/** Situations for compare-checkpoints.test.ts: a follower's checkpoint gets one wrong number. */
import { transferRecord } from "../../../src/protocol/records.ts";
import { runConstantsDefault } from "../../../src/storage/runs/options.ts";
import type { Canary } from "../canaries/canary.ts";
import { createLoad } from "../clients/load.ts";
import { checkpointDifference } from "../compare-checkpoints.ts";
import { copyOf, type Sectors } from "../disk-image.ts";
import { Simulation } from "../simulation.ts";
import type { Attempt, Goal } from "./search.ts";

const wrongTransfer: Canary = {
  name: "wrong-transfer",
  what: "the first transfer has another amount",
  replicasMin: 2,
  install({ replica, storage }) {
    const freeze = storage.freeze.bind(storage);
    storage.freeze = (op, trailers) => {
      const { transfers } = storage;
      const wrong = !replica.isNormalPrimary && transfers.count > 0;
      const at = transfers.locate(0) + transferRecord.word.amount;
      if (wrong) transfers.tailWords[at]! ^= 1;
      freeze(op, trailers);
      // Only the checkpoint keeps it: a read from this follower would end the run too early.
      if (wrong) transfers.tailWords[at]! ^= 1;
    };
  },
};

const wrongAccount: Canary = {
  name: "wrong-account",
  what: "pages are written with another balance of their first account",
  replicasMin: 2,
  install({ replica, storage }) {
    const { accounts } = storage;
    const gather = accounts.gather.bind(accounts);
    accounts.gather = (target, at) => {
      const page = gather(target, at);
      // The upper half of the debits that were posted.
      if (!replica.isNormalPrimary) target[at + 10]! ^= 1;
      return page;
    };
  },
};

/** What is said of the first two checkpoints that differ. */
function difference(canary: Canary, seed: bigint): Attempt {
  const names: string[] = [];
  const disks: Sectors[] = [];
  let text = "";
  const simulation = new Simulation({
    seed,
    overrides: { replicas: 2, calm: true },
    createLoad,
    canary,
    onLog: ({ event, who }) => {
      if (event !== "checkpoint") return;
      // Only a replica's second checkpoint begins another pair.
      if (names.includes(who)) names.length = disks.length = 0;
      names.push(who);
      disks.push(copyOf(simulation.places.find(({ name }) => name === who)!.disk));
    },
    onEnd: ({ places }) => {
      if (disks.length < 2) return;
      const { format, runs } = places[0]!.options;
      const constants = { ...runConstantsDefault, barOps: format.barOps, ...runs };
      text = checkpointDifference([disks[0]!, disks[1]!], [names[0]!, names[1]!], constants);
    },
  });
  try {
    simulation.run();
    return { found: false, text: "it passes with the wrong number" };
  } catch (error) {
    return /has checkpoint \w+ at op \d+, others have/.test(String(error)) && disks.length >= 2
      ? { found: true, text }
      : { found: false, text: `it ends without two checkpoints to compare: ${error}` };
  }
}

export const wrongCheckpoints: readonly Goal[] = [wrongTransfer, wrongAccount].map((canary) => ({
  name: canary.name,
  what: canary.what,
  attempt: (seed) => difference(canary, seed),
}));
