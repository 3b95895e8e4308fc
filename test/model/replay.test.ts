/**
 * Replays stored runs of the model on real replicas, so that model and code cannot drift apart unseen. This needs no
 * Spin. `npm run model` checks that the model still gives these runs, and names a folder with many more.
 *
 * With a rule taken out of the code, the replicas must show the model's state after every step of its counterexample,
 * and then the same harm. The check for a contradicted op is taken out too, because it would end the run before the
 * harm shows. With the real code, those steps must do no harm. Random walks through the unbroken model are replayed
 * too.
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
