/**
 * `pacioli simulate --seed=N --shrink`: finds the parts of a seed that its failure needs. Prints the end of the log,
 * then the shortest command that reproduces the failure.
 *
 * Removing a fault changes the timing, so some irrelevant faults may remain. Seeds that crash the simulator cannot be
 * shrunk.
 */

import { Progress } from "../../../src/cli/progress.ts";
import { assert } from "../../../src/core/assert.ts";
import type { Terminal } from "../../../src/formats/terminal/terminal.ts";
import { canaries } from "../canaries/all.ts";
import { LastMoments } from "../last-moments.ts";
import type { SwarmOverrides } from "../swarm.ts";
import { type Failing, Reducer, type Reduction, type Remains } from "./reduce.ts";
import { kindOf } from "./same-failure.ts";
import { type Repetition, Trials } from "./trial.ts";

export interface ShrinkOptions {
  readonly seed: bigint;
  readonly overrides: SwarmOverrides;
  /** The name of a deliberate mistake. */
  readonly canary: string | undefined;
  /** The command that repeats the seed with these cuts. */
  readonly repeat: (repetition: Repetition) => string;
}

/** A seed costs a second or so, and smaller ones less. */
const runsMax = 300;

/** @returns The exit code: 0 when there is nothing to shrink. */
export async function shrink(options: ShrinkOptions, terminal: Terminal): Promise<number> {
  let stopped = false;
  const stop = (): void => {
    stopped = true;
  };
  process.once("SIGINT", stop);
  try {
    return await search(options, terminal, () => stopped);
  } finally {
    process.off("SIGINT", stop);
  }
}

async function search(
  { seed, overrides, canary, repeat }: ShrinkOptions,
  terminal: Terminal,
  stopped: () => boolean,
): Promise<number> {
  const progress = new Progress(terminal);
  progress.show("shrinking", 0, runsMax, 0);
  const mistake = canaries.find(({ name }) => name === canary) ?? null;
  const trials = new Trials(seed, overrides, mistake);
  const { whole, start, first, tape } = trials;
  progress.clear();
  if (first === null) {
    terminal.out(`seed ${seed} passes: there is nothing to shrink.\n`);
    return 0;
  }
  terminal.error(`seed ${seed} fails: ${first.failure.message}\n`);
  const kind = kindOf(first.failure);
  const sizeText = ({ remains, failing }: Reduction): string =>
    [
      `${remains.clients} of ${whole.clients} clients`,
      `${remains.faults.length} of ${whole.faults.length} faults`,
      timeText(failing, first),
    ].join(", ");
  const reducer: Reducer = new Reducer(
    { remains: start, failing: first },
    {
      names: tape.names,
      runsMax,
      stopped,
      run: async (remains, best) => {
        progress.show("shrinking", reducer.runs, runsMax, 0);
        // Signals get their turn.
        await new Promise((resume) => setImmediate(resume));
        return trials.repeat(remains, kind, best);
      },
      onSmaller: (smaller) => {
        progress.clear();
        terminal.error(`run ${reducer.runs}: ${sizeText(smaller)}\n`);
      },
    },
  );
  const smallest = await reducer.reduce();
  progress.clear();
  terminal.out(`\n${courseOf(trials, smallest.remains)}\n\n`);
  const end = reducer.complete ? "nothing more can be left out" : "there may be more to leave out";
  terminal.out(`seed ${seed} fails with ${sizeText(smallest)}\n`);
  terminal.out(`${reducer.runs} runs; ${end}\n`);
  terminal.out(`${repeat(trials.repetition(smallest.remains))}\n`);
  return 1;
}

/** What led to the failure, and the reason. */
function courseOf(trials: Trials, remains: Remains): string {
  // The excerpt depends on the reason, whose text is known only after a run.
  const failed = trials.log(remains, () => {});
  assert(failed !== null, "what failed fails again");
  const { message } = failed.failure;
  const moments = new LastMoments(message);
  trials.log(remains, (event) => moments.take(event));
  return `${moments.text()}\n${message}`;
}

/** With less to do before it, the failure may come later than in the whole seed. */
export function timeText(failing: Failing, first: Failing): string {
  const [left, all] = [seconds(failing), seconds(first)];
  const later = Math.ceil(failing.simulatedUs / 1e6) > Math.ceil(first.simulatedUs / 1e6);
  return later ? `after ${left} s (the whole seed: after ${all} s)` : `${left} of ${all} s`;
}

function seconds({ simulatedUs }: Failing): string {
  return Math.ceil(simulatedUs / 1e6).toLocaleString("en-US");
}
