/**
 * The loads that applications have (mix/loads.ts), on three replicas, a gateway and an embedded file. The table has the
 * medians of the rounds, and every answer is checked. A load has up to three phases:
 *
 *   cold    Right after replicas and gateway were restarted for it, and the journals were replayed.
 *   first   Its first seconds after a start that all loads share. Code that earlier loads have used is warm.
 *   warm    The --turns turns after that. Each turn, and each of the other phases, lasts --seconds.
 *
 * Needs 5 GB in the temporary folder for each build, and Linux for CPU time, bytes and memory.
 *
 * Usage: node scripts/bench.mjs mix [--rounds=3] [--seconds=1] [--turns=5] [--loads=PATTERN] [--cold=PATTERN]
 *                                   [--iops=N] [--against=BUILD]
 *        node scripts/bench.mjs mix --minutes=N [--rate=1000]
 *
 * --cold     The loads with that phase: three by default, because a restart takes seconds. "." is all but the embedded.
 * --iops     The replicas use simulated volumes with this limit, on which a write takes 1 ms. Only those count writes.
 *            They take I/Os of up to 256 KiB in parallel, through the portable backend, and flush nothing to the disk.
 * --against  A built checkout, an installed package, or an archive of test/releases. The builds take turns. The ratio is
 *            this one's rate over the other's, as the median of the rounds' ratios.
 * --minutes  Posts at most --rate entries a second to 100 books through one client, with small caches, and prints each
 *            process's memory every minute.
 */
import { ok } from "node:assert";
import { join } from "node:path";
import { parseArgs } from "node:util";
import { projectRoot } from "../src/service/project-root.ts";
import { type Figures, tableOf } from "./mix/figures.ts";
import { loads } from "./mix/loads.ts";
import { watchMemory } from "./mix/memory.ts";
import type { RoundOptions } from "./mix/round.ts";
import { runRounds } from "./mix/turns.ts";

const { values } = parseArgs({
  options: {
    rounds: { type: "string", default: "3" },
    seconds: { type: "string", default: "1" },
    turns: { type: "string", default: "5" },
    loads: { type: "string", default: "." },
    cold: { type: "string", default: "ordinary|fiftyClients|httpEntry" },
    iops: { type: "string" },
    against: { type: "string" },
    minutes: { type: "string" },
    rate: { type: "string", default: "1000" },
  },
});

function positive(name: keyof typeof values): number {
  ok(Number(values[name]) > 0, `--${name} must be a number above 0`);
  return Number(values[name]);
}

async function compare(): Promise<void> {
  const names = Object.keys(loads).filter((name) => new RegExp(values.loads).test(name));
  ok(names.length > 0, `--loads matches none of ${Object.keys(loads).join(", ")}`);
  const cold = names.filter(
    (name) => loads[name]!.kind !== "embedded" && new RegExp(values.cold).test(name),
  );
  const [seconds, turns] = [positive("seconds"), positive("turns")];
  const volumes = values.iops === undefined ? undefined : { iops: positive("iops"), writeMs: 1 };
  const options: Omit<RoundOptions, "folder"> = { names, cold, seconds, turns, volumes };
  const script = join(import.meta.dirname, "mix", "round.js");
  const figures = await runRounds<Figures>(script, options, positive("rounds"), values.against);
  process.stdout.write(tableOf(figures[0]!, figures[1]));
}

if (values.minutes === undefined) await compare();
else await watchMemory(projectRoot, positive("minutes"), positive("rate"));
