/**
 * Counts the round trips and durable writes that a call waits for in a row (latency/loads.ts). Three replicas talk through
 * proxies and write to simulated volumes. A load makes some of these take one unit of time, and latencies are in that
 * unit. The table has the medians of the rounds, and every answer is checked.
 *
 *     Loads       What takes a unit                          Least units for a post
 *     disk…       A write                                    2
 *     farDisk…    A write, and a round trip of replicas      3
 *     zones…      Both, and the client's round trip          4
 *     the others  A round trip of replicas                   1
 *
 * A call counts from when it was due. Timers have steps of 1 ms, so a unit of 2 ms is only good for comparing builds.
 * Needs a free core, and 4 GB in the temporary folder for each build.
 *
 * Usage: node scripts/bench.mjs latency [--rounds=3] [--unit-ms=40] [--rate=200] [--seconds=3] [--loads=PATTERN]
 *                                       [--iops=N] [--against=BUILD]
 *
 * --rate     Calls a second. They arrive at random, whether or not earlier ones have ended.
 * --iops     The limit of each volume.
 * --against  A built checkout, an installed package, or an archive of test/releases. The builds take turns.
 */
import { ok } from "node:assert";
import { join } from "node:path";
import { parseArgs } from "node:util";
import { type Figures, tableOf } from "./latency/figures.ts";
import { loads } from "./latency/loads.ts";
import type { RoundOptions } from "./latency/round.ts";
import { runRounds } from "./mix/turns.ts";

const { values } = parseArgs({
  options: {
    rounds: { type: "string", default: "3" },
    "unit-ms": { type: "string", default: "40" },
    rate: { type: "string", default: "200" },
    seconds: { type: "string", default: "3" },
    loads: { type: "string", default: "." },
    iops: { type: "string" },
    against: { type: "string" },
  },
});

function positive(name: keyof typeof values): number {
  ok(Number(values[name]) > 0, `--${name} must be a number above 0`);
  return Number(values[name]);
}

const options: Omit<RoundOptions, "folder"> = {
  names: Object.keys(loads).filter((name) => new RegExp(values.loads).test(name)),
  unitMs: positive("unit-ms"),
  rate: positive("rate"),
  seconds: positive("seconds"),
  iops: values.iops === undefined ? 0 : positive("iops"),
};
ok(options.names.length > 0, `--loads matches none of ${Object.keys(loads).join(", ")}`);
const script = join(import.meta.dirname, "latency", "round.js");
const builds = await runRounds<Figures>(script, options, positive("rounds"), values.against);
process.stdout.write(`In units of ${options.unitMs} ms:\n${tableOf(builds)}`);
