/**
 * Runs seeds on several processors. Each job runs one seed at a time, in this process or in a child (`job.ts`). Seeds
 * are independent, so any job gives the same report; the driver puts the reports back in order.
 *
 * A child runs the bundled simulator (scripts/bundle-simulator.mjs), which is faster but has no file names in stacks.
 */
import { type ChildProcess, fork } from "node:child_process";
import { fileURLToPath } from "node:url";
import { runAnySeed, type SeedOptions, type SeedReport } from "./seed-run.ts";

/** What a job's process is asked. */
export interface SeedRequest {
  readonly seed: bigint;
  readonly options: SeedOptions;
}

export interface Job {
  run(seed: bigint, options: SeedOptions): Promise<SeedReport>;
  /** Call only when no seed is running. */
  close(): void;
}

/** The name of the failure when a seed took its process down: it is not to be repeated in this one. */
export const processFailure = "ProcessFailure";

/** Each seed builds and drops dozens of replicas. A large young generation lets most of them die there. */
const childFlags = ["--min-semi-space-size=64", "--max-semi-space-size=64"];

/** From this many seeds on, even a single job gains more from the bundle than a process costs. */
const childSeedsMin = 10;

/** @param seeds - How many all jobs may run between them. */
export function createJobs(count: number, seeds = 1): Job[] {
  if (count === 1 && seeds < childSeedsMin) return [new OwnProcess()];
  return Array.from({ length: count }, () => new OtherProcess());
}

/** Runs each seed only once without a canary. Most canaries are found by the same few seeds. */
export function rememberingControls(job: Job): Job {
  const controls = new Map<string, Promise<SeedReport>>();
  return {
    run(seed, options) {
      if (options.canary !== undefined) return job.run(seed, options);
      const key = `${seed} ${JSON.stringify(options)}`;
      if (!controls.has(key)) controls.set(key, job.run(seed, options));
      return controls.get(key)!;
    },
    close: () => job.close(),
  };
}

class OwnProcess implements Job {
  async run(seed: bigint, options: SeedOptions): Promise<SeedReport> {
    // Let signal handlers run.
    await new Promise((resume) => setImmediate(resume));
    return runAnySeed(seed, options);
  }

  close(): void {}
}

/** They end with this process: they would go on with a seed that hangs. */
const children = new Set<ChildProcess>();
process.on("exit", () => {
  for (const child of children) child.kill("SIGKILL");
});

class OtherProcess implements Job {
  private child: ChildProcess | null = null;

  run(seed: bigint, options: SeedOptions): Promise<SeedReport> {
    const path = fileURLToPath(new URL("../../job.mjs", import.meta.url));
    const execArgv = [...childFlags, ...process.execArgv];
    this.child ??= fork(path, { serialization: "advanced", execArgv });
    const { child } = this;
    children.add(child);
    return new Promise((resolve) => {
      const settle = (report: SeedReport): void => {
        child.off("message", settle);
        child.off("exit", onExit);
        resolve(report);
      };
      const onExit = (code: number | null, signal: string | null): void => {
        this.child = null;
        children.delete(child);
        settle(reportOfDeath(`the process that ran it ended with ${signal ?? `code ${code}`}`));
      };
      child.on("message", settle);
      child.on("exit", onExit);
      const request: SeedRequest = { seed, options };
      child.send(request);
    });
  }

  close(): void {
    this.child?.disconnect();
    this.child = null;
  }
}

function reportOfDeath(message: string): SeedReport {
  const failure = { name: processFailure, message, stack: "" };
  return {
    result: null,
    unfinished: null,
    failure,
    secondDigest: null,
    simulatedUs: 0,
    processorSeconds: 0,
    coverage: {},
  };
}
