/**
 * The loads that applications have (mix/loads.ts), on three replicas, a gateway and an embedded file. The table has the
 * medians of the rounds, and every answer is checked. A load has up to three phases, each of --seconds:
 *
 *   cold    Right after replicas and gateway were restarted for it, and the journals were replayed.
 *   first   Its first seconds after a start that all loads share. Code that earlier loads have used is warm.
 *   warm    The seconds after those.
 *
 * Needs 5 GB in the temporary folder, and Linux for CPU time, bytes and memory.
 *
 * Usage: node scripts/bench.mjs mix [--rounds=3] [--seconds=1.5] [--loads=PATTERN] [--cold=PATTERN] [--against=FOLDER]
 *        node scripts/bench.mjs mix --minutes=N [--rate=1000]
 *
 * --cold     The loads with that phase: three by default, because a restart takes seconds. "." is all but the embedded.
 * --against  A built checkout or an installed package. The builds alternate, and the ratio is this one's rate over its.
 * --minutes  Posts at most --rate entries a second to 100 books through one client, with small caches, and prints each
 *            process's memory every minute.
 */
import { ok } from "node:assert";
import { join, resolve } from "node:path";
import { parseArgs } from "node:util";
import { projectRoot } from "../src/service/project-root.ts";
import { type Figures, tableOf } from "./mix/figures.ts";
import { loads } from "./mix/loads.ts";
import { watchMemory } from "./mix/memory.ts";
import type { RoundOptions } from "./mix/round.ts";
import { Program } from "./peers/processes.ts";

const { values } = parseArgs({
  options: {
    rounds: { type: "string", default: "3" },
    seconds: { type: "string", default: "1.5" },
    loads: { type: "string", default: "." },
    cold: { type: "string", default: "ordinary|fiftyClients|httpEntry" },
    against: { type: "string" },
    minutes: { type: "string" },
    rate: { type: "string", default: "1000" },
  },
});

function positive(name: "rounds" | "seconds" | "minutes" | "rate"): number {
  ok(Number(values[name]) > 0, `--${name} must be a number above 0`);
  return Number(values[name]);
}

async function runRound(options: RoundOptions): Promise<Figures[]> {
  const script = join(import.meta.dirname, "mix", "round.js");
  const round = new Program([process.execPath, script, JSON.stringify(options)], {}, "SIGTERM");
  return JSON.parse(/^\[.*/m.exec(await round.output())![0]);
}

async function compare(): Promise<void> {
  const names = Object.keys(loads).filter((name) => new RegExp(values.loads).test(name));
  ok(names.length > 0, `--loads matches none of ${Object.keys(loads).join(", ")}`);
  const cold = names.filter(
    (name) => loads[name]!.kind !== "embedded" && new RegExp(values.cold).test(name),
  );
  const seconds = positive("seconds");
  const folders = values.against ? [projectRoot, resolve(values.against)] : [projectRoot];
  const builds = folders.map((folder) => ({ folder, figures: [] as Figures[] }));
  for (let round = 1; round <= positive("rounds"); round += 1) {
    for (const { folder, figures } of round % 2 === 1 ? builds : builds.toReversed()) {
      figures.push(...(await runRound({ folder, names, cold, seconds })));
      console.error(`round ${round} of ${folder} ended after ${Math.round(process.uptime())} s`);
    }
  }
  process.stdout.write(tableOf(builds[0]!.figures, builds[1]?.figures));
}

if (values.minutes === undefined) await compare();
else await watchMemory(projectRoot, positive("minutes"), positive("rate"));
