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
 *                                   [--against=FOLDER]
 *        node scripts/bench.mjs mix --minutes=N [--rate=1000]
 *
 * --cold     The loads with that phase: three by default, because a restart takes seconds. "." is all but the embedded.
 * --against  A built checkout or an installed package. Both builds run, and take turns, because a machine's speed drifts
 *            within seconds. The ratio is this one's rate over the other's, as the median of the rounds' ratios.
 * --minutes  Posts at most --rate entries a second to 100 books through one client, with small caches, and prints each
 *            process's memory every minute.
 */
import { ok } from "node:assert";
import { type ChildProcess, fork } from "node:child_process";
import { once } from "node:events";
import { join, resolve } from "node:path";
import { parseArgs } from "node:util";
import { projectRoot } from "../src/service/project-root.ts";
import { type Figures, tableOf } from "./mix/figures.ts";
import { loads } from "./mix/loads.ts";
import { watchMemory } from "./mix/memory.ts";
import type { RoundOptions } from "./mix/round.ts";

const { values } = parseArgs({
  options: {
    rounds: { type: "string", default: "3" },
    seconds: { type: "string", default: "1" },
    turns: { type: "string", default: "5" },
    loads: { type: "string", default: "." },
    cold: { type: "string", default: "ordinary|fiftyClients|httpEntry" },
    against: { type: "string" },
    minutes: { type: "string" },
    rate: { type: "string", default: "1000" },
  },
});

function positive(name: "rounds" | "seconds" | "turns" | "minutes" | "rate"): number {
  ok(Number(values[name]) > 0, `--${name} must be a number above 0`);
  return Number(values[name]);
}

function startRound(options: RoundOptions): ChildProcess {
  // scripts/bench.mjs names this build's addon, which another build must not load.
  const { PACIOLI_ADDON_PATH: _addon, ...env } = process.env;
  const script = join(import.meta.dirname, "mix", "round.js");
  return fork(script, [JSON.stringify(options)], { env }).on("exit", (code) =>
    ok(code === 0, `the round of ${options.folder} failed; see above`),
  );
}

/** Returns the figures of each. They have equally many turns. */
async function runTogether(all: readonly RoundOptions[], reversed: boolean): Promise<Figures[][]> {
  const children = all.map(startRound);
  const said = async (child: ChildProcess): Promise<Figures[] | "waiting"> =>
    (await once(child, "message"))[0];
  const last = await Promise.all(children.map(said));
  const order = [...children.keys()];
  if (reversed) order.reverse();
  while (last.includes("waiting")) {
    for (const index of order) {
      children[index]!.send("go");
      last[index] = await said(children[index]!);
    }
  }
  for (const child of children) child.disconnect();
  await Promise.all(children.map((child) => once(child, "exit")));
  return last as Figures[][];
}

async function compare(): Promise<void> {
  const names = Object.keys(loads).filter((name) => new RegExp(values.loads).test(name));
  ok(names.length > 0, `--loads matches none of ${Object.keys(loads).join(", ")}`);
  const cold = names.filter(
    (name) => loads[name]!.kind !== "embedded" && new RegExp(values.cold).test(name),
  );
  const [seconds, turns] = [positive("seconds"), positive("turns")];
  const folders = values.against ? [projectRoot, resolve(values.against)] : [projectRoot];
  const figures = folders.map((): Figures[] => []);
  for (let round = 1; round <= positive("rounds"); round += 1) {
    const all = folders.map((folder) => ({ folder, names, cold, seconds, turns }));
    for (const [index, some] of (await runTogether(all, round % 2 === 0)).entries())
      figures[index]!.push(...some);
    console.error(`round ${round} ended after ${Math.round(process.uptime())} s`);
  }
  process.stdout.write(tableOf(figures[0]!, figures[1]));
}

if (values.minutes === undefined) await compare();
else await watchMemory(projectRoot, positive("minutes"), positive("rate"));
