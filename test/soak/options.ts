/** The command line of `npm run soak`. */
import { randomInt } from "node:crypto";
import { parseArgs } from "node:util";
import { type FaultKind, faultKinds } from "./faults.ts";

const bugs = ["stale-read", "early-ack"];

export const usage = `Usage: npm run soak -- [OPTIONS]

Runs real clusters under faults, and checks every call against the reference ledger. See docs/safety.md.

  --minutes=N      How long. Default: 10. It runs up to 10 minutes longer if it has checked too little.
  --faults=N       Fail with fewer faults. Default: 1,000 per hour.
  --replicas=3,5   The sizes of the clusters, which take turns. Default: both.
  --seed=N         Seeds the choices. Timing differs, so a run does not repeat.
  --plant=BUG      Give the servers a bug that must fail the run: ${bugs.join(" or ")}.
  --only=KIND,...  Only these faults:
${faultKinds.map((kind) => `${" ".repeat(21)}${kind}`).join("\n")}

Files go to $TMPDIR, and stay there only after a failure.`;

export interface Options {
  readonly durationMs: number;
  readonly faultsMin: number;
  readonly sizes: readonly number[];
  readonly seed: number;
  readonly kinds: readonly FaultKind[];
  readonly bug: string | undefined;
}

/** Null for --help. */
export function parseOptions(args: string[]): Options | null {
  const text = { type: "string" } as const;
  const named = {
    minutes: text,
    faults: text,
    replicas: text,
    seed: text,
    only: text,
    plant: text,
  };
  const { values } = parseArgs({ args, options: { ...named, help: { type: "boolean" } } });
  if (values.help) return null;
  const number = (name: keyof typeof named, fallback: number, max: number): number => {
    const given = values[name] ?? `${fallback}`;
    if (/^\d+(\.\d+)?$/.test(given) && Number(given) <= max) return Number(given);
    throw new Error(`--${name} takes a number from 0 to ${max}`);
  };
  const oneOf = <T extends string>(name: string, given: string, all: readonly T[]): T => {
    if (all.includes(given as T)) return given as T;
    throw new Error(`--${name} takes ${all.join(", ")}, not '${given}'`);
  };
  const minutes = number("minutes", 10, 10_080);
  return {
    durationMs: minutes * 60_000,
    faultsMin: number("faults", Math.ceil((minutes * 1000) / 60), 1_000_000),
    sizes: (values.replicas ?? "3,5")
      .split(",")
      .map((size) => Number(oneOf("replicas", size, ["3", "5"]))),
    seed: number("seed", randomInt(2 ** 32), 2 ** 32),
    kinds: values.only?.split(",").map((kind) => oneOf("only", kind, faultKinds)) ?? faultKinds,
    bug: values.plant === undefined ? undefined : oneOf("plant", values.plant, bugs),
  };
}
