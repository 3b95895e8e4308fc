/**
 * How long clients wait when three replicas crash (-9) under full load and restart at once. Each round has two trials:
 *
 * - All three crash. The pause ends when a new primary has replayed its journal.
 * - The primary and a follower crash, and only the follower restarts. The pause ends when that has voted for the third
 *   replica and acknowledged an op, so it is the time until the cluster tolerates a failure again.
 *
 * A pause counts from the start of the processes to the answer for a new entry. Builds take turns, each with its own cluster.
 *
 * Usage: node scripts/bench.mjs restart [OPTIONS]
 *   --against=FOLDER  another built checkout
 *   --entries=N       posted before the first trial; default 1 million
 *   --between=N       each trial posts from half to one and a half times as many before its crash, so that crashes
 *                     fall at different distances from a checkpoint; default 200,000
 *   --rounds=N        default 5
 *   --log             prints what the restarted replicas logged
 */
import { resolve } from "node:path";
import { parseArgs } from "node:util";
import { Prng } from "../src/core/prng.ts";
import { formatCount, formatTable } from "../src/formats/terminal/output.ts";
import { projectRoot } from "../src/service/project-root.ts";
import { processUsage } from "../src/tools/benchmark/process-usage.ts";
import { BooksServer } from "./books/books-server.ts";
import { ApplicationOrders, repeat } from "./books/orders.ts";
import { median } from "./cluster/load.ts";

const { values } = parseArgs({
  options: {
    against: { type: "string" },
    entries: { type: "string", default: "1000000" },
    between: { type: "string", default: "200000" },
    rounds: { type: "string", default: "5" },
    log: { type: "boolean", default: false },
  },
});
const wallets = 10_000;
/** The first load comes in so many turns for each build, so that all meet the same disturbances. */
const loadTurns = 5;

class Build {
  private readonly figures = new Map<string, number[]>();

  constructor(
    readonly title: string,
    readonly server: BooksServer,
  ) {}

  async post(entries: number): Promise<void> {
    const { server } = this;
    const end = server.orders.count + entries;
    const before = await server.usage();
    const startMs = performance.now();
    const goesOn = () => server.orders.count < end;
    await repeat(BooksServer.callers, goesOn, () => server.order());
    this.note("Entries a second", (1000 * entries) / (performance.now() - startMs));
    const { cpuSeconds } = await server.usage();
    this.note("  CPU µs of all replicas, each", (1e6 * (cpuSeconds - before.cpuSeconds)) / entries);
  }

  async crashAll(entries: number): Promise<void> {
    await this.trial("All crash", entries, [0, 1, 2], [0, 1, 2]);
  }

  async crashTwo(entries: number): Promise<void> {
    const primary = await this.server.ready();
    // The survivor leads the next view.
    const follower = (primary + 2) % 3;
    await this.trial("Until it votes", entries, [primary, follower], [follower]);
    this.server.launch(primary);
  }

  private async trial(
    name: string,
    entries: number,
    killed: readonly number[],
    restarted: readonly number[],
  ): Promise<void> {
    const { server } = this;
    await server.ready();
    let onAnswer = (): void => {};
    const answer = () => new Promise<void>((onDone) => (onAnswer = onDone));
    let goesOn = true;
    const load = repeat(
      BooksServer.callers,
      () => goesOn,
      () => server.order().then(() => onAnswer()),
    );
    for (const end = server.orders.count + entries; server.orders.count < end;) await answer();
    await Promise.all(killed.map((index) => server.kill(index)));
    const began = new Date();
    const programs = restarted.map((index) => server.launch(index));
    // A new entry, because a survivor can answer a retry from its stored reply.
    await server.order();
    const pauseMs = Date.now() - began.getTime();
    goesOn = false;
    const cpuS = programs.reduce((sum, { pid }) => sum + (processUsage(pid!)?.cpuS ?? 0), 0);
    this.note(`${name}, ms`, pauseMs);
    this.note(`  ${name}, CPU ms of the restarted`, 1000 * cpuS);
    process.stderr.write(`${this.title}: ${name}: ${pauseMs} ms, ${cpuS.toFixed(1)} s of CPU\n`);
    if (values.log) {
      const logs = programs.map(({ text }) => text);
      process.stderr.write([`started at ${began.toISOString()}\n`, ...logs].join("\n"));
    }
    await load;
  }

  private note(name: string, value: number): void {
    this.figures.set(name, [...(this.figures.get(name) ?? []), value]);
  }

  get names(): string[] {
    return [...this.figures.keys()];
  }

  median(name: string): number {
    return median(this.figures.get(name)!);
  }

  cell(name: string): string {
    const all = this.figures.get(name)!;
    const count = (value: number): string => formatCount(Math.round(value));
    return `${count(this.median(name))} (${count(Math.min(...all))} to ${count(Math.max(...all))})`;
  }
}

async function build(title: string, checkout: string): Promise<Build> {
  return new Build(title, await BooksServer.create(new ApplicationOrders(wallets), checkout, 3));
}

const own = await build("This build", projectRoot);
const other = values.against ? await build("The other", resolve(values.against)) : null;
const builds = other === null ? [own] : [own, other];
for (let turn = 0; turn < loadTurns; turn += 1) {
  for (const each of builds) await each.post(Math.ceil(Number(values.entries) / loadTurns));
}
const random = new Prng(42);
const between = Number(values.between);
for (let round = 0; round < Number(values.rounds); round += 1) {
  for (const crash of ["crashAll", "crashTwo"] as const) {
    const entries = Math.ceil(between / 2) + random.below(between);
    for (const each of builds) {
      await each[crash](entries);
      // A replica that still replays would slow the other build's trial.
      await each.server.ready();
    }
  }
}
for (const { server } of builds) await server.stop();

const head = ["Median (range)", ...builds.map(({ title }) => title)];
const rows = own.names.map((name) => [
  name,
  ...builds.map((each) => each.cell(name)),
  ...(other === null ? [] : [(own.median(name) / other.median(name)).toFixed(2)]),
]);
process.stdout.write(formatTable(other === null ? head : [...head, "Ratio"], rows));
