/**
 * Runs seeds, as many at a time as there are jobs, and reports: what the `simulate` command does once it has loaded
 * the simulator. A seed that fails is run again with its column log, whose end is printed with the
 * command that repeats it.
 */
import { randomBytes } from "node:crypto";
import { existsSync, readFileSync, renameSync, writeFileSync } from "node:fs";
import { Packr } from "msgpackr";
import { Progress } from "../../src/cli/progress.ts";
import { formatJson, formatTable } from "../../src/formats/terminal/output.ts";
import type { Terminal } from "../../src/formats/terminal/terminal.ts";
import {
  type ChecksumImplementation,
  useChecksumImplementation,
} from "../../src/native/kernels/checksum.ts";
import { backupCanaries } from "./backup/canaries.ts";
import { canaries } from "./canaries/all.ts";
import type { Canary } from "./canaries/canary.ts";
import { canaryGoal, overridesFor } from "./canaries/finding.ts";
import { type Cuts, cutOptions, isCut } from "./cuts.ts";
import { courseText, failureText } from "./explain.ts";
import { createJobs, type Job, rememberingControls } from "./jobs.ts";
import { hasMachines } from "./machines/seed-run.ts";
import { writeOutput } from "./output-file.ts";
import { folderProblem, saveDisks } from "./save-disks.ts";
import { runAnySeed, type SeedOptions, type SeedReport } from "./seed-run.ts";
import { find, type Goal, searchSeedsMax } from "./seeds/search.ts";
import { goals, goalsInCi, readSeeds, recordSeed } from "./seeds/table.ts";
import { shrink } from "./shrink/shrink.ts";
import type { Repetition } from "./shrink/trial.ts";
import type { Simulation } from "./simulation.ts";
import { seedMax } from "./streams.ts";
import { faultNames, type SwarmOverrides } from "./swarm.ts";
import { SeedTimeline } from "./timeline/seed-timeline.ts";
import {
  addSummaries,
  parseSummary,
  type Summary,
  summaryJson,
  summaryText,
  Totals,
} from "./totals.ts";
import { type LogEvent, logLine } from "./trace.ts";

export interface DriverOptions {
  /** One seed; the rest is left out then. */
  readonly seed: bigint | undefined;
  readonly seeds: number;
  /** The first of consecutive seeds; undefined draws it. */
  readonly firstSeed: bigint | undefined;
  /** Ends after this time, if not undefined, whatever `seeds` says. */
  readonly minutes: number | undefined;
  /** Replicas of every cluster; undefined lets seeds draw. */
  readonly replicas: number | undefined;
  /** Every cluster begins with members of the old release. */
  readonly mixed?: boolean;
  readonly books?: boolean;
  readonly copies?: boolean;
  /** Simulates backups and restores instead. */
  readonly backup?: boolean;
  /** Simulates resizes and promotions instead. */
  readonly resize?: boolean;
  /** Every seed gives replicas several machines. */
  readonly machines?: boolean;
  readonly names?: boolean;
  /** Kinds of faults that are left out. */
  readonly without: readonly string[];
  /** With one seed: what else is left out. */
  readonly cuts?: Cuts;
  /** With one seed: finds the least that fails. */
  readonly shrink?: boolean;
  readonly canary: string | undefined;
  readonly canaries: boolean;
  /** With `canaries`: renews the table of seeds, for all its goals or for `canary`. */
  readonly record?: boolean;
  /** With `canaries`: only the goals of CI. Without `record`, each gets as many seeds as CI gives it. */
  readonly ci?: boolean;
  /** Of all replicas; undefined lets seeds draw. */
  readonly checksum: ChecksumImplementation | undefined;
  /** The summary as JSON. */
  readonly json: boolean;
  /** A file with a summary to which this run's is added. */
  readonly addTo: string | undefined;
  /** Every seed twice, comparing the digests. */
  readonly twice: boolean;
  /** Processes that many seeds are shared by. */
  readonly jobs: number;
  readonly log: boolean;
  /** Where the events of the seed go as MessagePack. */
  readonly trace: string | undefined;
  /** Where the timeline of the seed goes, a page for browsers. */
  readonly html?: string | undefined;
  /** A new or empty folder for the disks of the seed, as they are in the end. */
  readonly saveDisks?: string | undefined;
  /** How to write the command that repeats a seed. */
  readonly command: string;
}

/**
 * Fewer committed operations per simulated second prove too little: most seeds have 0.3 to 3. It is no matter of
 * the machine's speed. A few seeds alone may well be slower: of twenty at a time some had 0.17, others 0.34.
 */
const opsPerSimulatedSecondMin = 0.2;
const seedsForRateMin = 100;

export { backupFaultKinds } from "./backup/faults.ts";
export { parseFaults } from "./cuts.ts";
export const faultKinds: readonly string[] = Object.keys(faultNames);
export const canaryNames: readonly string[] = canaries.map((canary) => canary.name);
export const backupCanaryNames: readonly string[] = backupCanaries.map((canary) => canary.name);
export const goalNames: readonly string[] = goals.map((goal) => goal.name);

/** @returns The exit code. */
export async function drive(options: DriverOptions, terminal: Terminal): Promise<number> {
  if (options.checksum === "native" && !useChecksumImplementation("native")) {
    terminal.error("pacioli: the addon, whose checksums are asked for, is not there.\n");
    return 1;
  }
  const { addTo } = options;
  try {
    if (addTo !== undefined && existsSync(addTo)) parseSummary(readFileSync(addTo, "utf8"));
  } catch (error) {
    const reason = error instanceof Error ? error.message : String(error);
    terminal.error(`pacioli: '${addTo}' is no summary of a simulation: ${reason}.\n`);
    return 1;
  }
  const { saveDisks: folder } = options;
  const problem = folder === undefined ? null : folderProblem(folder);
  if (problem !== null) {
    terminal.error(unsavedText(folder!, problem));
    return 1;
  }
  if (options.canaries) return new Driver(options, terminal).runCanaries();
  if (options.seed !== undefined && new Driver(options, terminal).lacksTools(options.seed)) {
    terminal.error(
      `pacioli: seed ${options.seed} simulates machines, and such a seed cannot be cut, drawn or saved; ` +
        "use --log, or add --without=machines for an ordinary seed.\n",
    );
    return 1;
  }
  if (options.seed !== undefined && options.shrink) {
    return new Driver(options, terminal).shrink(options.seed);
  }
  if (options.seed !== undefined) return new Driver(options, terminal).runOne(options.seed);
  return new Driver(options, terminal).runMany();
}

function unsavedText(folder: string, reason: string): string {
  return `pacioli: the disks cannot be saved in '${folder}': ${reason}.\n`;
}

class Driver {
  private readonly totals = new Totals();
  /** The disks or the trace could not be saved. */
  private outputMissing = false;
  /** Of many. Drawn at once, and told in the end: what passed can be run again as well. */
  private readonly firstSeed: bigint;

  constructor(
    private readonly options: DriverOptions,
    private readonly terminal: Terminal,
  ) {
    this.firstSeed = options.firstSeed ?? randomBytes(8).readBigUInt64LE();
  }

  private givenOverrides(): SwarmOverrides {
    const { replicas, without, checksum, cuts, mixed = false, backup = false } = this.options;
    return {
      backup,
      resize: this.options.resize ?? false,
      mixed,
      books: this.options.books === true,
      copies: this.options.copies === true,
      without,
      cuts,
      ...(this.options.machines ? { machines: true } : {}),
      ...(this.options.names ? { names: true } : {}),
      ...(replicas === undefined ? {} : { replicas }),
      ...(checksum === undefined ? {} : { checksum }),
    };
  }

  private get canaries(): readonly Omit<Canary, "install">[] {
    return this.options.backup ? backupCanaries : canaries;
  }

  private overrides(): SwarmOverrides {
    const canary = this.canaries.find(({ name }) => name === this.options.canary);
    const given = this.givenOverrides();
    return canary === undefined ? given : overridesFor(canary, given);
  }

  private seedOptions(): SeedOptions {
    const { canary, twice } = this.options;
    return { overrides: this.overrides(), canary, twice };
  }

  // ── One seed ─────────────────────────────────────────────────────────────────────────────────

  /** Whether the options ask for what only ordinary seeds offer. */
  lacksTools(seed: bigint): boolean {
    const { shrink, html, saveDisks, cuts } = this.options;
    const needsTools = shrink || html !== undefined || saveDisks !== undefined || isCut(cuts);
    return needsTools && hasMachines(seed, this.seedOptions());
  }

  async runOne(seed: bigint): Promise<number> {
    const { terminal, options } = this;
    const trace: LogEvent[] = [];
    const wanted = options.log || options.trace !== undefined;
    const onLog = (event: LogEvent): void => {
      if (options.log) terminal.out(`${logLine(event)}\n`);
      if (options.trace !== undefined) trace.push(event);
    };
    const startMs = performance.now();
    const timeline = options.html === undefined ? null : new SeedTimeline();
    let saved = "";
    const onlooker = {
      onBegin: (simulation: Simulation): void => {
        this.warnOfUnknownFaults(simulation);
        timeline?.watch(simulation);
      },
      onEnd: (simulation: Simulation): void => {
        saved = this.saveDisks(simulation);
      },
    };
    const report = await runAnySeed(seed, this.seedOptions(), wanted ? onLog : null, onlooker);
    this.take(seed, report);
    if (saved !== "") terminal.error(saved);
    const summary = this.totals.summary(seed, (performance.now() - startMs) / 1000);
    if (options.trace !== undefined) this.writeTrace(options.trace, summary, trace);
    this.report(summary);
    if (timeline !== null) {
      const { written, text } = await timeline.write(
        options.html!,
        seed,
        report,
        this.repeat(seed),
      );
      terminal.error(`\n${text}\n`);
      if (!written) return 1;
    }
    return this.totals.failures.length === 0 && !this.outputMissing ? 0 : 1;
  }

  /** @returns What to say of it. */
  private saveDisks(simulation: Simulation): string {
    const folder = this.options.saveDisks;
    if (folder === undefined) return "";
    try {
      const [first] = saveDisks(simulation, folder);
      return `\nThe disks are in '${folder}': see 'pacioli inspect ${first}'.\n`;
    } catch (error) {
      this.outputMissing = true;
      return unsavedText(folder, (error as Error).message);
    }
  }

  /** A mistyped number leaves a fault out, and the seed then passes as if the bug were fixed. */
  private warnOfUnknownFaults({ faults }: Simulation): void {
    const count = faults.moments.recorded;
    const unknown = this.options.cuts?.faults?.numbers.filter((fault) => fault > count!) ?? [];
    if (unknown.length === 0) return;
    this.terminal.error(
      `pacioli: this seed has only ${count} faults, so --faults ignores ${unknown.join(", ")}.\n`,
    );
  }

  shrink(seed: bigint): Promise<number> {
    const repeat = (repetition: Repetition): string => this.repeat(seed, repetition);
    const { canary } = this.options;
    return shrink({ seed, overrides: this.overrides(), canary, repeat }, this.terminal);
  }

  private writeTrace(path: string, summary: Summary, events: readonly LogEvent[]): void {
    const packr = new Packr({ useRecords: true });
    try {
      writeOutput(path, packr.pack({ summary, events }));
    } catch (error) {
      this.outputMissing = true;
      const reason = (error as Error).message;
      this.terminal.error(`pacioli: the trace cannot be written to '${path}': ${reason}.\n`);
    }
  }

  /** Adds up what a seed did, and explains its failure. */
  private take(seed: bigint, report: SeedReport): void {
    const { totals, options } = this;
    const { result, secondDigest } = report;
    totals.add(report);
    if (result === null) {
      this.explain(seed, report);
      return;
    }
    const { digest } = result;
    if (options.twice && secondDigest !== digest) {
      const reason = `two runs differ: digests ${digest} and ${secondDigest ?? "none"}`;
      this.failed(seed, reason, report);
    }
    if (options.seed !== undefined && !options.json) this.terminal.out(`digest ${digest}\n`);
  }

  private failed(seed: bigint, reason: string, report: SeedReport): void {
    this.totals.addFailure(seed, reason, report);
    this.terminal.error(`\nseed ${seed} failed: ${reason}\n`);
    this.terminal.error(`  ${this.repeat(seed)}\n`);
  }

  private repeat(
    seed: bigint,
    { without = [], cuts = {} }: Partial<Repetition> = this.options,
  ): string {
    const { replicas, canary, checksum, command } = this.options;
    const words = [`${command} --seed=${seed}`];
    if (replicas !== undefined) words.push(`--replicas=${replicas}`);
    if (this.options.backup === true) words.push("--backup");
    if (this.options.resize === true) words.push("--resize");
    if (this.options.machines === true) words.push("--machines");
    if (this.options.names === true) words.push("--names");
    if (this.options.mixed === true) words.push("--mixed");
    if (this.options.books === true) words.push("--books");
    if (this.options.copies === true) words.push("--copies");
    if (without.length > 0) words.push(`--without=${without.join(",")}`);
    if (canary !== undefined) words.push(`--canary=${canary}`);
    if (checksum !== undefined) words.push(`--checksum=${checksumNames[checksum]}`);
    return [...words, ...cutOptions(cuts), "--log"].join(" ");
  }

  private explain(seed: bigint, report: SeedReport): void {
    if (this.totals.failures.length === 0) {
      this.terminal.error(courseText(seed, this.seedOptions(), report.failure!));
    }
    this.failed(seed, failureText(seed, this.seedOptions(), report), report);
  }

  // ── Many seeds ───────────────────────────────────────────────────────────────────────────────

  async runMany(): Promise<number> {
    const { options, totals, terminal } = this;
    const progress = new Progress(terminal);
    const startMs = performance.now();
    const limitMs = (options.minutes ?? Number.POSITIVE_INFINITY) * 60_000;
    const timed = options.minutes !== undefined;
    const count = timed ? options.jobs : Math.min(options.jobs, options.seeds);
    /** Reports that are ahead of one that is missing, by the number of their seed. */
    const early = new Map<number, { seed: bigint; report: SeedReport }>();
    let started = 0;
    const runSeeds = async (job: Job): Promise<void> => {
      for (;;) {
        const tookMs = performance.now() - startMs;
        if (timed ? tookMs >= limitMs : started >= options.seeds) break;
        const done = timed ? tookMs : totals.seeds;
        const rate = (totals.seeds * 1000) / tookMs;
        progress.show("seeds", done, timed ? limitMs : options.seeds, rate);
        const number = started;
        started += 1;
        const seed = this.seedOf(number);
        early.set(number, { seed, report: await job.run(seed, this.seedOptions()) });
        // In the order of the seeds, so that sums, digest and output do not depend on the jobs.
        for (let next = early.get(totals.seeds); next; next = early.get(totals.seeds)) {
          early.delete(totals.seeds);
          if (next.report.failure !== null) progress.clear();
          this.take(next.seed, next.report);
        }
      }
      job.close();
    };
    const seeds = timed ? Number.POSITIVE_INFINITY : options.seeds;
    await Promise.all(createJobs(count, seeds).map(runSeeds));
    progress.clear();
    this.report(totals.summary(this.firstSeed, (performance.now() - startMs) / 1000));
    return this.verdict();
  }

  private seedOf(number: number): bigint {
    return (this.firstSeed + BigInt(number)) & seedMax;
  }

  private report(summary: Summary): void {
    const { addTo, json } = this.options;
    let shown = summary;
    if (addTo !== undefined) {
      if (existsSync(addTo))
        shown = addSummaries(parseSummary(readFileSync(addTo, "utf8")), summary);
      // A run that is killed here leaves the sum as it was.
      writeFileSync(`${addTo}.new`, summaryJson(shown));
      renameSync(`${addTo}.new`, addTo);
    }
    this.terminal.out(json ? summaryJson(shown) : summaryText(shown));
  }

  private verdict(): number {
    const { totals, terminal } = this;
    if (totals.failures.length > 0) {
      const seeds = totals.failures.map(({ seed }) => seed).slice(0, 20);
      terminal.error(`\n${totals.failures.length} seeds failed: ${seeds.join(" ")}\n`);
      return 1;
    }
    const rate = totals.operationsPerSimulatedSecond;
    if (totals.seeds >= seedsForRateMin && rate < opsPerSimulatedSecondMin) {
      terminal.error(
        `\nonly ${rate.toFixed(3)} operations per simulated second were committed: seeds that hardly ` +
          "do anything prove nothing.\n",
      );
      return 1;
    }
    return 0;
  }

  // ── Canaries ─────────────────────────────────────────────────────────────────────────────────

  private chosenGoals(): readonly Goal[] {
    const { canary, record, ci } = this.options;
    if (ci) return goals.filter(({ name }) => goalsInCi.includes(name));
    if (record) return goals.filter(({ name }) => canary === undefined || name === canary);
    return this.canaries
      .filter((each) => (canary === undefined ? !("hasOwnTest" in each) : each.name === canary))
      .map((each) => canaryGoal(each, this.givenOverrides()));
  }

  async runCanaries(): Promise<number> {
    const { terminal, options } = this;
    const progress = new Progress(terminal);
    const chosen = this.chosenGoals();
    const recorded = readSeeds();
    const rows: string[][] = [];
    let missed = 0;
    let started = 0;
    let done = 0;
    const searchAll = async (job: Job): Promise<void> => {
      while (started < chosen.length) {
        const number = started;
        started += 1;
        const goal = chosen[number]!;
        const { name, what } = goal;
        progress.show("canaries", done, chosen.length, 0);
        const found = await find(job, goal, {
          firstSeed: options.firstSeed,
          likelySeed: recorded.get(name),
          onStale(why) {
            progress.clear();
            terminal.error(`${name}: ${why}\n`);
          },
          endsIfStale: options.ci && !options.record,
        });
        progress.clear();
        done += 1;
        if (found === null) missed += 1;
        else if (options.record) recordSeed(name, found.seed);
        rows[number] = [name, found === null ? "never" : String(found.position), found?.text ?? ""];
        const verdict = found === null ? "NOT FOUND" : `found in seed ${found.position}`;
        terminal.error(`${name}: ${what}: ${verdict}\n`);
      }
      job.close();
    };
    const jobs = createJobs(Math.min(options.jobs, chosen.length), searchSeedsMax);
    await Promise.all(jobs.map(rememberingControls).map(searchAll));
    if (options.json) {
      const found = rows.map(([name, seeds, reason]) => ({ name, seeds, reason }));
      terminal.out(formatJson(found));
    } else {
      const width = 100;
      const shown = rows.map(([name, seeds, reason]) => [name!, seeds!, reason!.slice(0, width)]);
      terminal.out(formatTable(["canary", "seeds", "found by"], shown));
    }
    return missed === 0 ? 0 : 1;
  }
}

/** How the implementations are called on the command line. */
export const checksumNames = { native: "addon", portable: "typescript" } as const;
