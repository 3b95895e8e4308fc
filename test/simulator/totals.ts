/** The totals of many seeds: figures that can be added up over runs, printed as tables or as JSON. */
import { createHash } from "node:crypto";
import {
  formatCount,
  formatFacts,
  formatJson,
  formatTable,
} from "../../src/formats/terminal/output.ts";
import { coverageText, missed } from "./reach/report.ts";
import type { SeedReport } from "./seed-run.ts";
import { seedMax } from "./streams.ts";
import { addCounts, type Counts } from "./trace.ts";

/** With what it had done until it failed, which the sums of all seeds contain as well. */
export interface FailedSeed {
  readonly seed: string;
  readonly reason: string;
  /** Summaries of older versions do not have these. */
  readonly simulatedSeconds?: number;
  readonly operationsCommitted?: number;
  readonly faultsInjected?: number;
}

/** What is written as JSON. Everything but the digest is added up. */
export interface Summary {
  /**
   * The first seed and the number of seeds of each run, in order. Older versions left the first seed empty: unknown.
   */
  readonly runs: readonly { readonly firstSeed: string; readonly seeds: number }[];
  readonly seeds: number;
  readonly failures: readonly FailedSeed[];
  readonly simulatedSeconds: number;
  readonly processorSeconds: number;
  readonly realSeconds: number;
  readonly operationsCommitted: number;
  readonly requestsAnswered: number;
  /** Faults that were injected on purpose, but for those of single messages. */
  readonly faultsInjected: number;
  readonly faults: Counts;
  readonly messageFaults: Counts;
  readonly replicas: Counts;
  readonly load: Counts;
  /** How often each situation was reached (`reach/`), failed seeds included. */
  readonly coverage: Counts;
  /** Of the digests of all seeds that passed, in their order; empty for a sum of several runs. */
  readonly digest: string;
}

export class Totals {
  seeds = 0;
  simulatedUs = 0;
  processorSeconds = 0;
  operationsCommitted = 0;
  readonly failures: FailedSeed[] = [];
  private requestsAnswered = 0;
  private readonly faults: Counts = {};
  private readonly messageFaults: Counts = {};
  private readonly replicas: Counts = {};
  private readonly load: Counts = {};
  readonly coverage: Counts = {};
  private readonly digests = createHash("sha256");

  /** A seed that failed counts with what it had done until then. */
  add(report: SeedReport): void {
    this.seeds += 1;
    this.processorSeconds += report.processorSeconds;
    this.simulatedUs += report.simulatedUs;
    addCounts(this.coverage, report.coverage);
    const done = report.result ?? report.unfinished;
    if (done !== null) {
      this.operationsCommitted += done.committedOps;
      this.requestsAnswered += done.answered;
      addCounts(this.faults, done.faults);
      addCounts(this.messageFaults, done.messageFaults);
      addCounts(this.replicas, done.replicas);
      addCounts(this.load, done.load);
    }
    if (report.result !== null) this.digests.update(report.result.digest);
  }

  addFailure(seed: bigint, reason: string, report: SeedReport): void {
    const done = report.result ?? report.unfinished;
    this.failures.push({
      seed: String(seed),
      reason,
      simulatedSeconds: report.simulatedUs / 1e6,
      operationsCommitted: done?.committedOps ?? 0,
      faultsInjected: sum(done?.faults ?? {}),
    });
  }

  get operationsPerSimulatedSecond(): number {
    return this.operationsCommitted / Math.max(this.simulatedUs / 1e6, 1e-3);
  }

  /** @param firstSeed - Of consecutive seeds. */
  summary(firstSeed: bigint, realSeconds: number): Summary {
    return {
      runs: [{ firstSeed: String(firstSeed), seeds: this.seeds }],
      seeds: this.seeds,
      failures: this.failures,
      simulatedSeconds: this.simulatedUs / 1e6,
      processorSeconds: this.processorSeconds,
      realSeconds,
      operationsCommitted: this.operationsCommitted,
      requestsAnswered: this.requestsAnswered,
      faultsInjected: sum(this.faults),
      faults: this.faults,
      messageFaults: this.messageFaults,
      replicas: this.replicas,
      load: this.load,
      coverage: this.coverage,
      digest: this.digests.copy().digest("hex").slice(0, 32),
    };
  }
}

export function addSummaries(a: Summary, b: Summary): Summary {
  const counts = (x: Counts, y: Counts): Counts => {
    const both = { ...x };
    addCounts(both, y);
    return both;
  };
  return {
    runs: [...a.runs, ...b.runs],
    seeds: a.seeds + b.seeds,
    failures: [...a.failures, ...b.failures],
    simulatedSeconds: a.simulatedSeconds + b.simulatedSeconds,
    processorSeconds: a.processorSeconds + b.processorSeconds,
    realSeconds: a.realSeconds + b.realSeconds,
    operationsCommitted: a.operationsCommitted + b.operationsCommitted,
    requestsAnswered: a.requestsAnswered + b.requestsAnswered,
    faultsInjected: a.faultsInjected + b.faultsInjected,
    faults: counts(a.faults, b.faults),
    messageFaults: counts(a.messageFaults, b.messageFaults),
    replicas: counts(a.replicas, b.replicas),
    load: counts(a.load, b.load),
    coverage: counts(a.coverage, b.coverage),
    digest: "",
  };
}

function sum(counts: Counts): number {
  return Object.values(counts).reduce((total, count) => total + count, 0);
}

export function summaryJson(summary: Summary): string {
  return formatJson({ ...summary, missed: Object.fromEntries(missed(summary.coverage)) });
}

/** Throws when the text is not a summary's. */
export function parseSummary(text: string): Summary {
  const summary = JSON.parse(text) as Partial<Summary>;
  for (const field of ["faults", "messageFaults", "replicas", "load"] as const) {
    if (typeof summary[field] !== "object") throw new Error(`it has no '${field}'`);
  }
  if (!Array.isArray(summary.runs) || !Array.isArray(summary.failures)) {
    throw new Error("it has no 'runs' or no 'failures'");
  }
  // Sums of older versions have none.
  return { ...(summary as Summary), coverage: summary.coverage ?? {} };
}

export function summaryText(summary: Summary): string {
  const processor = Math.max(summary.processorSeconds, 1e-3);
  const per = (count: number): string => formatCount(count / processor);
  const facts: [string, string][] = [
    ["seeds", `${formatCount(summary.seeds)}${seedsText(summary.runs)}`],
    ["failed", formatCount(summary.failures.length)],
    ["simulated", `${formatCount(summary.simulatedSeconds)} s`],
    ["real time", `${summary.realSeconds.toFixed(1)} s`],
    ["processor time", `${summary.processorSeconds.toFixed(1)} s`],
    ["operations committed", formatCount(summary.operationsCommitted)],
    ["faults injected", formatCount(summary.faultsInjected)],
    ["per second of processor time:", ""],
    ["  simulated", `${per(summary.simulatedSeconds)} s`],
    ["  operations committed", per(summary.operationsCommitted)],
    ["  faults injected", per(summary.faultsInjected)],
    ["seeds per minute of it", per(summary.seeds * 60)],
  ];
  const tables = [
    table("faults", summary.faults),
    table("faults of messages", summary.messageFaults),
    table("what replicas did", summary.replicas),
    table("what clients did and checkers saw", summary.load),
  ];
  // One seed misses most situations.
  if (summary.seeds > 1) tables.push(coverageText(summary.coverage));
  return [formatFacts(facts), ...tables].join("\n");
}

/** Runs that are named when several were added up: the last ones. */
const runsShown = 5;

/** Which seeds these were. */
function seedsText(runs: Summary["runs"]): string {
  const ranges = runs.slice(-runsShown).map(({ firstSeed, seeds }) => {
    if (firstSeed === "") return "unknown ones";
    return seeds < 2 ? firstSeed : `${firstSeed} to ${lastSeed(firstSeed, seeds)}`;
  });
  const before = runs.length > runsShown ? "…, " : "";
  return `: ${before}${ranges.join(", ")}`;
}

function lastSeed(firstSeed: string, seeds: number): bigint {
  return (BigInt(firstSeed) + BigInt(seeds - 1)) & seedMax;
}

function table(head: string, counts: Counts): string {
  const rows = Object.entries(counts)
    .filter(([, count]) => count > 0)
    .map(([name, count]) => [name, formatCount(count)]);
  return rows.length === 0 ? `${head}: none\n` : formatTable([head, "times"], rows);
}
