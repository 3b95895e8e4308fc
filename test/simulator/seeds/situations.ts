/**
 * Situations that tests need and that only some seeds reach. Their seeds are recorded like those of canaries. A seed
 * that fails without a planted bug has found a real one, so it ends the search.
 */

import { runSeed, type SeedReport } from "../seed-run.ts";
import type { Simulation, SimulationOptions } from "../simulation.ts";
import { drawSwarm, type SwarmOverrides } from "../swarm.ts";
import { cleanStops, damagedStops } from "./directed.ts";
import { mixedReleases } from "./mixed-releases.ts";
import { type Goal, reachesAll } from "./search.ts";
import { wrongCheckpoints } from "./wrong-checkpoints.ts";

function runSingleServer(
  seed: bigint,
  kind: SwarmOverrides,
  onLog: SimulationOptions["onLog"] = null,
): SeedReport {
  const overrides = { ...kind, replicas: 1 };
  const report = runSeed(seed, { overrides, canary: undefined, twice: false }, onLog);
  if (report.failure === null) return report;
  throw new Error(
    `seed ${seed} with ${JSON.stringify(overrides)} fails: ${report.failure.message}`,
  );
}

const everyEndOfAStop: Goal = {
  name: "every-end-of-a-stop",
  what: "stops complete, run out of time and are cut short, also with requests in flight",
  attempt(seed) {
    let log = "";
    runSingleServer(seed, cleanStops, ({ event, detail }) => {
      if (/stop|^log$|^open$/.test(event)) log += `${event}: ${detail}\n`;
    });
    const ends = [
      /checkpoint at op (\d+),.*\nstopped: at op \1, checkpoint \1\nopen: /,
      /: [1-9] requests in flight.*\nlog: writing a checkpoint/,
      /takes too long.*\nstopped: /,
      /writing a checkpoint.*\n(kills|power cuts) during a stop/,
    ];
    return reachesAll(ends, (end) => end.test(log));
  },
};

const damageAfterAStop: Goal = {
  name: "damage-after-a-stop",
  what: "damage after a clean stop prevents one start, and not another",
  attempt(seed) {
    const { coverage } = runSingleServer(seed, damagedStops);
    const outcomes = [
      "damage after a clean stop: the server refuses to start",
      "damage after a clean stop: the server starts with every op",
    ];
    return reachesAll(outcomes, (outcome) => (coverage[outcome] ?? 0) > 0);
  },
};

export const wrongRow = /op \d+: the answer is not the reference's: .*row \d+ .*: \w+ is .+, not /;

/** Damage would spoil the saved disk, and only plain requests have rows in their answers. */
export const wrongRowWithout = ["superblock", "stop-rot", "books"];

const wrongRowFromPrimary: Goal = {
  name: "wrong-row-from-primary",
  what: "a restarted server with the canary wall-clock-expiry answers with a wrong row",
  attempt(seed) {
    // A server that is still starting has no role yet.
    let isPrimary = false;
    const onEnd = ({ places }: Simulation): void => {
      isPrimary = places[0]!.parts?.replica.isNormalPrimary === true;
    };
    const options = {
      overrides: { replicas: 1, without: wrongRowWithout },
      canary: "wall-clock-expiry",
      twice: false,
    };
    if (drawSwarm(seed, options.overrides).load.programs > 0)
      return { found: false, text: "it has programs, whose replies are not logged" };
    const { failure, unfinished } = runSeed(seed, options, null, { onEnd });
    if (failure === null) return { found: false, text: "it passes with the canary" };
    return wrongRow.test(failure.message) &&
      isPrimary &&
      (unfinished?.replicas["restarts"] ?? 0) > 0
      ? { found: true, text: failure.message }
      : { found: false, text: `it fails in another situation: ${failure.message}` };
  },
};

export const situations: readonly Goal[] = [
  everyEndOfAStop,
  damageAfterAStop,
  wrongRowFromPrimary,
  ...wrongCheckpoints,
  ...mixedReleases,
];
