/**
 * `npm run soak`: one cluster after another lives through rounds of faults (life.ts).
 *
 * Invariants:
 * - A cluster's life is limited, and with it the disk space and the size of the model.
 * - No process outlives the run. Files do so only after a failure.
 * - The exit code is 0 only if enough was checked (tally.ts).
 */
import { mkdirSync, mkdtempSync, rmSync } from "node:fs";
import { constants, tmpdir } from "node:os";
import { join } from "node:path";
import { Prng } from "../../src/core/prng.ts";
import { cleanUp, temporaryFolder } from "../process/server.ts";
import { Anomaly } from "./checker.ts";
import { Cluster } from "./cluster.ts";
import { Life } from "./life.ts";
import { type Options, parseOptions, usage } from "./options.ts";
import { installCommands } from "./program.ts";
import { Tally } from "./tally.ts";
import { Watch } from "./watch.ts";

const lifeMsMax = 15 * 60_000;
const overtimeMsMax = 10 * 60_000;
const [roundMsMin, roundMsMax] = [4000, 45_000];

class Soak {
  private readonly folder = mkdtempSync(join(tmpdir(), "pacioli-soak-"));
  private readonly watch = new Watch();
  private readonly tally = new Tally();
  private readonly beganMs = performance.now();
  private life: Life | null = null;
  private ending = false;

  constructor(private readonly options: Options) {}

  private get elapsedMs(): number {
    return performance.now() - this.beganMs;
  }

  private get shortfalls(): string[] {
    return this.tally.shortfalls(this.options.kinds, this.options.faultsMin);
  }

  /** With a reserve for the starts and restores, which have no faults. */
  private get isBehind(): boolean {
    const { durationMs, faultsMin } = this.options;
    return this.tally.faults.total * durationMs <= 1.4 * faultsMin * this.elapsedMs;
  }

  private say(text: string): void {
    console.log(`${(this.elapsedMs / 60_000).toFixed(1).padStart(5)} min  ${text}`);
  }

  async run(): Promise<void> {
    for (const signal of ["SIGINT", "SIGTERM", "SIGHUP"] as const) {
      process.on(signal, () => this.end(128 + constants.signals[signal], `stopped by ${signal}.`));
    }
    process.on("uncaughtException", (error) => this.watch.fail(new Error(error.stack)));
    try {
      await this.runClusters();
    } catch (error) {
      if (this.ending) return;
      this.watch.fail(error as Error);
      const cause = (await this.life?.explain(error as Error)) ?? (error as Error);
      const kind = cause instanceof Anomaly ? "anomaly" : "failed";
      return this.end(
        1,
        `${kind}: ${cause.message}\nThe history, logs and data files are in ${this.folder}.`,
        true,
      );
    }
    const { shortfalls } = this;
    if (shortfalls.length === 0) return this.end(0, "passed: nothing lost, no anomaly.");
    return this.end(
      1,
      `too little was checked (${shortfalls.join("; ")}); give it more --minutes.`,
    );
  }

  private async runClusters(): Promise<void> {
    const { durationMs, sizes, seed, kinds, bug } = this.options;
    const { tally } = this;
    this.say(`seed ${seed}, files in ${this.folder}`);
    // From Node.js 22 on, this shortens every start.
    process.env["NODE_COMPILE_CACHE"] ??= temporaryFolder();
    const commands = installCommands(bug);
    const lives = sizes.length * Math.max(1, Math.ceil(durationMs / lifeMsMax / sizes.length));
    for (let index = 0; index < lives; index += 1) {
      const size = sizes[index % sizes.length]!;
      const name = `cluster ${index + 1} of ${lives}, ${size} replicas`;
      const folder = join(this.folder, `cluster-${index + 1}`);
      mkdirSync(folder);
      const cluster = await Cluster.make(
        size,
        folder,
        this.watch,
        new Prng(seed + index),
        commands,
      );
      // Only the first cluster of each size begins on the earlier release.
      const ownKinds = kinds.filter((kind) => kind !== "upgrade" || index < sizes.length);
      this.life = await Life.begin(cluster, ownKinds, tally);
      const leftMs = (): number => (durationMs * (index + 1)) / lives - this.elapsedMs;
      const needsMore = (): boolean =>
        index === lives - 1 && this.shortfalls.length > 0 && leftMs() > -overtimeMsMax;
      let roundMs = roundMsMin;
      do {
        await this.life.round(roundMs, this.isBehind);
        this.say(
          `${name}: ${tally.faults.total} faults and ${tally.methods.total} calls checked so far`,
        );
        // The first rounds are short, so that a plain bug shows at once.
        roundMs = Math.max(roundMsMin, Math.min(3 * roundMs, roundMsMax, leftMs()));
      } while (leftMs() > 0 || cluster.released.size > 0 || needsMore());
      await this.life.end();
      this.life = null;
      this.say(`${name}: the backup restores to the state of the model`);
      rmSync(folder, { recursive: true });
    }
  }

  private async end(code: number, verdict: string, keepFiles = false): Promise<void> {
    if (this.ending) return;
    this.ending = true;
    this.watch.fail(new Error("the soak has ended"));
    await cleanUp();
    if (!keepFiles) rmSync(this.folder, { recursive: true, force: true });
    console.log(`\n${this.tally}\n`);
    (code === 0 ? process.stdout : process.stderr).write(`soak: ${verdict}\n`, () =>
      process.exit(code),
    );
  }
}

try {
  const options = parseOptions(process.argv.slice(2));
  // Parsing extra certificates can triple the time that each process takes to start.
  delete process.env["NODE_EXTRA_CA_CERTS"];
  // Clients warn of replicas that do not answer, which is the normal case here.
  process.removeAllListeners("warning");
  if (options === null) console.log(usage);
  else await new Soak(options).run();
} catch (error) {
  console.error(`soak: ${(error as Error).message}; see 'npm run soak -- --help'.`);
  process.exitCode = 1;
}
