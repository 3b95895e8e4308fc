/** The command line of `npm run soak`. */
import { randomInt } from "node:crypto";
import { parseArgs } from "node:util";
import { type FaultKind, faultKinds, tlsKinds } from "./faults.ts";
import { type LargeFaultKind, largeFaultKinds } from "./large/faults.ts";

const bugs = ["stale-read", "early-ack"];
const list = (kinds: readonly string[]): string =>
  kinds.map((kind) => `${" ".repeat(21)}${kind}`).join("\n");

export const usage = `Usage: npm run soak -- [OPTIONS]

Runs real clusters under faults, and checks every call against the reference ledger. See docs/safety.md.

  --minutes=N      How long. Default: 10. It runs up to 10 minutes longer if it has checked too little.
  --faults=N       Fail with fewer faults. Default: 1,000 per hour.
  --replicas=3,5   The sizes of the clusters, which take turns. Default: both.
  --no-tls         Without TLS, so that only checksums guard the links. The official client needs no connector.
  --seed=N         Seeds the choices. Timing differs, so a run does not repeat.
  --plant=BUG      Give the servers a bug that must fail the run: ${bugs.join(" or ")}.
  --only=KIND,...  Only these faults:
${list(faultKinds)}

With --large, it runs one large cluster under sustained load, in network namespaces with delay and loss.
That needs Linux, iproute2, a C++ compiler, and root or user namespaces. It also takes --seed and --plant=early-ack.

  --minutes=N      How long, before the final check. Default: 60. Every delay gets every fault, even if that is longer.
  --entries=N      The size of the book before the faults begin. Default: 10000000.
  --rate=N         Entries per second during the faults. Default: 2000.
  --delays=MS,...  Round trips between the replicas, which take turns. Default: 2,10,30.
  --only=KIND,...  Only these faults:
${list(largeFaultKinds)}

Files go to $TMPDIR, and stay there only after a failure.`;

interface Options {
  readonly durationMs: number;
  readonly seed: number;
  readonly bug: string | undefined;
}

export interface SmallOptions extends Options {
  readonly large: false;
  readonly faultsMin: number;
  readonly tls: boolean;
  readonly sizes: readonly number[];
  readonly kinds: readonly FaultKind[];
}

export interface LargeOptions extends Options {
  readonly large: true;
  readonly entries: number;
  readonly rate: number;
  readonly delaysMs: readonly number[];
  readonly kinds: readonly LargeFaultKind[];
}

export function number(name: string, given: string | number, min: number, max: number): number {
  const value = Number(given);
  if (/^\d+(\.\d+)?$/.test(`${given}`) && value >= min && value <= max) return value;
  throw new Error(`--${name} takes a number from ${min} to ${max}`);
}

export function oneOf<T extends string>(name: string, given: string, all: readonly T[]): T {
  if (all.includes(given as T)) return given as T;
  throw new Error(`--${name} takes ${all.join(", ")}, not '${given}'`);
}

/** Null for --help. */
export function parseOptions(args: string[]): SmallOptions | LargeOptions | null {
  const [text, flag] = [{ type: "string" }, { type: "boolean" }] as const;
  const ofBoth = { minutes: text, seed: text, only: text, plant: text, large: flag, help: flag };
  const ofSmall = { faults: text, replicas: text, "no-tls": flag };
  const ofLarge = { entries: text, rate: text, delays: text };
  const { values } = parseArgs({ args, options: { ...ofBoth, ...ofSmall, ...ofLarge } });
  if (values.help) return null;
  const { large, plant } = values;
  const stray = Object.keys(large ? ofSmall : ofLarge).find((name) => name in values);
  if (stray) throw new Error(`--${stray} ${large ? "does not go with" : "needs"} --large`);

  const minutes = number("minutes", values.minutes ?? (large ? 60 : 10), 0, 10_080);
  const common = {
    durationMs: minutes * 60_000,
    seed: number("seed", values.seed ?? randomInt(2 ** 32), 0, 2 ** 32),
    bug: plant === undefined ? undefined : oneOf("plant", plant, large ? ["early-ack"] : bugs),
  };
  const only = <Kind extends string>(all: readonly Kind[]): readonly Kind[] =>
    values.only?.split(",").map((kind) => oneOf("only", kind, all)) ?? all;
  if (large) {
    return {
      ...common,
      large,
      entries: Math.floor(number("entries", values.entries ?? 10_000_000, 1000, 100_000_000)),
      rate: number("rate", values.rate ?? 2000, 100, 100_000),
      delaysMs: (values.delays ?? "2,10,30").split(",").map((ms) => number("delays", ms, 0, 300)),
      kinds: only(largeFaultKinds),
    };
  }
  const tls = !values["no-tls"];
  return {
    ...common,
    large: false,
    tls,
    faultsMin: number("faults", values.faults ?? Math.ceil((minutes * 1000) / 60), 0, 1_000_000),
    sizes: (values.replicas ?? "3,5")
      .split(",")
      .map((size) => Number(oneOf("replicas", size, ["3", "5"]))),
    kinds: only(faultKinds.filter((kind) => tls || !tlsKinds.includes(kind))),
  };
}
