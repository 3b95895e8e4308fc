/**
 * The life of one ledger: calls, a step, all checks, and again. See docs/testing/README.md.
 *
 * Invariant: the seed fixes the calls and the steps. Timestamps, and how calls share ops, differ between runs.
 *
 * Servers, clients and commands are real, and run in one process whose clocks can jump by hours. Some commands are
 * interrupted and repeated. The calls include freezes, limits of branches, refunds and bounces, so the tools meet
 * entries from before the raise that level 9 would refuse.
 *
 * The test does not cover access control, speed, or a crash inside a command. To extend it, add a row to workload.ts,
 * steps/index.ts, checks/index.ts or situations.ts.
 */
import { mkdtempSync, rmSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { levelLatest, levelServed } from "../../src/core/format-level.ts";
import { freePorts } from "../support/ports.ts";
import { checks } from "./checks/index.ts";
import { Life } from "./life.ts";
import { situations } from "./situations.ts";
import { booksStep } from "./steps/grow.ts";
import { steps } from "./steps/index.ts";
import { drawWeighted, kinds, openAccounts, work } from "./workload.ts";
import { reuseMemory } from "./world/memory.ts";

const stepsPerLife = 3;

/** Everything that a life can report as reached. */
export const goals: readonly string[] = [
  ...steps.map(({ name }) => `step: ${name}`),
  ...kinds.map(({ name }) => `call: ${name}`),
  ...situations,
];

/** What the seed does not draw. */
export interface Given {
  /** The names of the life's steps. */
  readonly steps?: readonly string[] | undefined;
  /** The format level at which it begins. */
  readonly level?: number | undefined;
}

export interface Lived {
  readonly reached: ReadonlySet<string>;
  readonly trace: readonly string[];
  /** With the seed, the steps so far, and the command that repeats them. */
  readonly failure: string | null;
}

/** A process keeps its ports until it ends, so its lives share them. */
let sites: Promise<number[][]> | undefined;

/** One at a time: a life sets the clocks of its process. */
export async function runLife(seed: number, given: Given = {}): Promise<Lived> {
  sites ??= Promise.all([freePorts(3), freePorts(3)]);
  const folder = mkdtempSync(join(tmpdir(), "pacioli-life-"));
  const returnMemory = reuseMemory();
  const life = new Life(seed, folder, await sites);
  const options = Object.entries(given).map(([name, value]) =>
    value ? ` --${name}=${value}` : "",
  );
  const failureOf = (error: unknown): string =>
    [
      `seed ${seed} failed: ${error instanceof Error ? error.stack : error}`,
      ...life.trace,
      `repeat it with: npm run life -- --seed=${seed}${options.join("")}`,
    ].join("\n");
  // A failed assertion in a server ends the process, and its timing may not come again.
  const onCrash = (error: unknown): void => console.error(failureOf(error));
  process.on("uncaughtExceptionMonitor", onCrash);
  const errors: unknown[] = [];
  await live(life, given).catch((error) => errors.push(error));
  await life.close().catch((error) => errors.push(error));
  process.off("uncaughtExceptionMonitor", onCrash);
  returnMemory();
  rmSync(folder, { recursive: true });
  const { reached, trace } = life;
  return { reached, trace, failure: errors.length === 0 ? null : failureOf(errors[0]) };
}

/** Most lives begin at the latest level, and with books. Only those without books can be moved. */
function drawBeginning(
  { random }: Life,
  { steps, level }: Given,
): { level: number; hasBooks: boolean } {
  const has = (pattern: RegExp) => steps?.some((name) => pattern.test(name));
  const isHeld = has(/^raise$/) ?? random.chance(0.3);
  return {
    level: level ?? (isHeld ? levelServed : levelLatest).number,
    hasBooks: !(has(/^(move|books)$/) ?? random.chance(0.2)),
  };
}

async function live(life: Life, all: Given): Promise<void> {
  const { random } = life;
  const { steps: given } = all;
  const { level, hasBooks } = drawBeginning(life, all);
  life.level = level;
  life.note(`begin at level ${life.level}`);
  await life.adopt(await life.emptyCluster(life.level), life.model);
  await openAccounts(life, 4);
  if (hasBooks) await booksStep.run(life);
  for (let count = 0; count < (given?.length ?? stepsPerLife); count += 1) {
    await work(life, random.range(4, 10));
    const possible = steps.filter(
      ({ name, isPossible }) => name === (given?.[count] ?? name) && (isPossible?.(life) ?? true),
    );
    life.check(possible.length > 0, "the given step is possible");
    const step = drawWeighted(life, possible);
    life.note(`step ${count + 1}: ${step.name}`);
    await step.run(life);
    for (const check of checks) await check(life);
    life.reached.add(`step: ${step.name}`);
  }
}
