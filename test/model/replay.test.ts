/**
 * Replays stored runs of the model on real replicas, so that model and code cannot drift apart unseen. This needs no
 * Spin. `npm run model` checks that the model still gives these runs, and names a folder with many more.
 */
import { join } from "node:path";
import { describe, expect, test } from "vitest";
import { Replay } from "./replay.ts";
import { type Run, readRuns } from "./run.ts";

const runs = readRuns(process.env["PACIOLI_MODEL_RUNS"] ?? join(import.meta.dirname, "runs"));

/** Replicas with the same rules as the model go through the same states. */
function inLockstep(run: Run): Replay {
  const replay = new Replay(run, run.switches);
  for (const [index, step] of run.steps.entries()) {
    replay.take(step);
    expect(replay.state, `after step ${index + 1}, ${step.name}`).toBe(step.state);
  }
  return replay;
}

describe.each(runs.filter(({ switches }) => switches.length > 0))("$name", (run) => {
  test(`without the rule, real replicas end as the model does: ${run.verdict}`, () => {
    expect(inLockstep(run).verdict()).toBe(run.verdict);
  });

  test("with the rule, the same steps do no harm", () => {
    const replay = new Replay(run, []);
    for (const step of run.steps) replay.take(step);
    expect(replay.verdict()).toBe("sound");
  });
});

test.each(runs.filter(({ switches }) => switches.length === 0))(
  "real replicas follow the model through $name, and lose nothing",
  (run) => {
    expect(inLockstep(run).verdict()).toBe("sound");
  },
);
