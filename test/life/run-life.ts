/**
 * The life of one ledger: calls, a step, all checks, and again. See docs/internals/fault-tests.md.
 *
 * Invariant: the seed fixes the calls and the steps. Timestamps, and how calls share ops, differ between runs.
 */
import { mkdtempSync, rmSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { levelLatest } from "../../src/core/format-level.ts";
import { freePorts } from "../support/ports.ts";
import { checks } from "./checks/index.ts";
import { booksLevel, Life } from "./life.ts";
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

export interface Lived {
  readonly reached: ReadonlySet<string>;
  readonly trace: readonly string[];
  /** With the seed, the steps so far, and the command that repeats them. */
  readonly failure: string | null;
}

/** A process keeps its ports until it ends, so its lives share them. */
let sites: Promise<number[][]> | undefined;

/**
 * One at a time: a life sets the clocks of its process.
 * @param given - The names of its steps. Default: the seed draws them.
 */
export async function runLife(seed: number, given?: readonly string[]): Promise<Lived> {
  sites ??= Promise.all([freePorts(3), freePorts(3)]);
  const folder = mkdtempSync(join(tmpdir(), "pacioli-life-"));
  const returnMemory = reuseMemory();
  const life = new Life(seed, folder, await sites);
  const failureOf = (error: unknown): string =>
    [
      `seed ${seed} failed: ${error instanceof Error ? error.stack : error}`,
      ...life.trace,
      `repeat it with: npm run life -- --seed=${seed}${given ? ` --steps=${given}` : ""}`,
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

async function live(life: Life, given: readonly string[] | undefined): Promise<void> {
  const { random } = life;
  // Most lives begin with books. Only the others can be moved.
  const isOld = given?.some((name) => /^(move|raise|books)$/.test(name)) ?? random.chance(0.2);
  const { number: latest } = levelLatest;
  life.level = isOld ? random.range(1, given?.includes("raise") ? latest - 1 : latest) : latest;
  // Some books are from before the latest level.
  if (given === undefined ? !isOld && random.chance(0.2) : given[0] === "books")
    life.level = given === undefined ? random.range(booksLevel, latest - 1) : booksLevel;
  life.note(`begin at level ${life.level}`);
  await life.adopt(await life.emptyCluster(life.level), life.model);
  await openAccounts(life, 4);
  if (!isOld) await booksStep.run(life);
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
