/** The command line of `npm run soak`. */
import { randomInt } from "node:crypto";
import { parseArgs } from "node:util";
import { type FaultKind, faultKinds, tlsKinds } from "./faults.ts";
import { type HostFaultKind, hostFaultKinds } from "./hosts/faults.ts";
import { type LargeFaultKind, largeFaultKinds } from "./large/faults.ts";

const bugs = ["stale-read", "early-ack"];
const backends = ["auto", "uring", "portable"];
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

With --hosts, every replica and client has a network namespace of its own, with names and TLS.
That needs Linux, root, iproute2 and nftables. It also takes --seed and --plant.

  --minutes=N      How long. Default: 10. Every fault happens once, even if that is longer.
  --backend=NAME   Of the replicas: ${backends.join(", ")}. Default: auto.
  --healthy=TRIAL  No faults: fail if a connection is replaced or the view changes. The trial 'load' is full load.
                   The trial 'sync' is a state sync at 20 Mbit/s, whose size grows with --minutes.
  --only=KIND,...  Only these faults:
${list(hostFaultKinds)}

Files go to $TMPDIR, and stay there only after a failure.`;

interface Options {
  readonly durationMs: number;
  readonly seed: number;
  readonly bug: string | undefined;
}

export interface SmallOptions extends Options {
  readonly mode: "small";
  readonly faultsMin: number;
  readonly tls: boolean;
  readonly sizes: readonly number[];
  readonly kinds: readonly FaultKind[];
}

export interface LargeOptions extends Options {
  readonly mode: "large";
  readonly entries: number;
  readonly rate: number;
  readonly delaysMs: readonly number[];
  readonly kinds: readonly LargeFaultKind[];
}

export interface HostOptions extends Options {
  readonly mode: "hosts";
  readonly backend: string;
  readonly healthy: "load" | "sync" | undefined;
  readonly kinds: readonly HostFaultKind[];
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
export function parseOptions(args: string[]): SmallOptions | LargeOptions | HostOptions | null {
  const [text, flag] = [{ type: "string" }, { type: "boolean" }] as const;
  const ofAll = { minutes: text, seed: text, only: text, plant: text, help: flag };
  const of = {
    small: { faults: text, replicas: text, "no-tls": flag },
    large: { large: flag, entries: text, rate: text, delays: text },
    hosts: { hosts: flag, backend: text, healthy: text },
  };
  const { values } = parseArgs({
    args,
    options: { ...ofAll, ...of.small, ...of.large, ...of.hosts },
  });
  if (values.help) return null;
  const { large, plant, healthy } = values;
  const mode = large ? "large" : values.hosts ? "hosts" : "small";
  for (const [other, options] of Object.entries(of)) {
    const stray = Object.keys(options).find((name) => name in values);
    if (other === mode || stray === undefined) continue;
    throw new Error(
      `--${stray} ${mode === "small" ? `needs --${other}` : `does not go with --${mode}`}`,
    );
  }
  if (healthy && values.only) throw new Error("--only does not go with --healthy");

  const minutes = number("minutes", values.minutes ?? (large ? 60 : 10), 0, 10_080);
  const common = {
    durationMs: minutes * 60_000,
    seed: number("seed", values.seed ?? randomInt(2 ** 32), 0, 2 ** 32),
    bug: plant === undefined ? undefined : oneOf("plant", plant, large ? ["early-ack"] : bugs),
  };
  const only = <Kind extends string>(all: readonly Kind[]): readonly Kind[] =>
    values.only?.split(",").map((kind) => oneOf("only", kind, all)) ?? all;
  if (mode === "hosts") {
    return {
      ...common,
      mode,
      backend: oneOf("backend", values.backend ?? "auto", backends),
      healthy:
        healthy === undefined ? undefined : oneOf("healthy", healthy, ["load", "sync"] as const),
      kinds: only(hostFaultKinds),
    };
  }
  if (mode === "large") {
    return {
      ...common,
      mode,
      entries: Math.floor(number("entries", values.entries ?? 10_000_000, 1000, 100_000_000)),
      rate: number("rate", values.rate ?? 2000, 100, 100_000),
      delaysMs: (values.delays ?? "2,10,30").split(",").map((ms) => number("delays", ms, 0, 300)),
      kinds: only(largeFaultKinds),
    };
  }
  const tls = !values["no-tls"];
  return {
    ...common,
    mode,
    tls,
    faultsMin: number("faults", values.faults ?? Math.ceil((minutes * 1000) / 60), 0, 1_000_000),
    sizes: (values.replicas ?? "3,5")
      .split(",")
      .map((size) => Number(oneOf("replicas", size, ["3", "5"]))),
    kinds: only(faultKinds.filter((kind) => tls || !tlsKinds.includes(kind))),
  };
}
