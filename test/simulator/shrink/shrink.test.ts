/** A seed that a deliberate mistake makes fail, made smaller, and run again from what was printed. */
import { expect, test } from "vitest";
import { nightlyTest } from "../../support/sweeps.ts";
import { recordingTerminal } from "../../support/terminal.ts";
import { canaries } from "../canaries/all.ts";
import { createLoad } from "../clients/load.ts";
import { Simulation } from "../simulation.ts";
import { shrink, timeText } from "./shrink.ts";
import type { Repetition } from "./trial.ts";

async function shrunk(
  seed: bigint,
  replicas: number,
  canary: string | undefined,
): Promise<{ code: number; text: string; repetition: Repetition | null }> {
  let repetition: Repetition | null = null;
  const { terminal, printed } = recordingTerminal();
  const repeat = (asked: Repetition): string => {
    repetition = asked;
    return "the command";
  };
  const overrides = { replicas };
  const code = await shrink({ seed, overrides, canary, repeat }, terminal);
  return { code, text: printed.out, repetition };
}

test("a handful of faults is left, and the rest fails in the same way", async () => {
  const name = "forget-sessions";
  const { code, text, repetition } = await shrunk(1n, 1, name);
  expect(code).toBe(1);
  const found = /([0-9]+) of ([0-9]+) faults.*\n([0-9]+) runs; .*\nthe command\n$/.exec(text)!;
  const [left, all, runs] = found.slice(1).map(Number);
  expect(all).toBeGreaterThan(10);
  expect(left).toBeLessThan(5);
  expect(runs).toBeLessThan(100);

  const canary = canaries.find((candidate) => candidate.name === name)!;
  const overrides = { replicas: 1, ...repetition! };
  const run = (): void => {
    new Simulation({ seed: 1n, overrides, createLoad, canary, onLog: null }).run();
  };
  const reason = text.split("\n").at(-6)!;
  expect(reason.length).toBeGreaterThan(10);
  expect(run).toThrow(reason);
});

nightlyTest("a seed that passes is not shrunk", async () => {
  const { code, text } = await shrunk(17n, 1, undefined);
  expect([code, text]).toEqual([0, "seed 17 passes: there is nothing to shrink.\n"]);
});

test("a smaller seed may fail later than the whole one", () => {
  const failing = (seconds: number) => ({
    simulatedUs: seconds * 1e6,
    committedOps: 1,
    faults: [],
  });
  expect(timeText(failing(2.5), failing(73.2))).toBe("3 of 74 s");
  expect(timeText(failing(73.9), failing(73.2))).toBe("74 of 74 s");
  expect(timeText(failing(89.5), failing(73.2))).toBe("after 90 s (the whole seed: after 74 s)");
});
