/**
 * `npm run soak`: one small cluster after another lives through rounds of faults (life.ts). A cluster's life is
 * limited, and with it the disk space and the size of the model.
 *
 * The first two clusters begin on the last release, and upgrade while they serve. The calls are checked about once a
 * minute (checker.ts). At a cluster's end, its backup must restore to the same state. A process that ends unasked or a
 * stall of five minutes also fails the run. The soak uses only loopback and about 1 GiB in $TMPDIR, and leaves the
 * machine's clock alone.
 *
 * To add an operation, extend history.ts, workload.ts and `Checker.execute`.
 */
import { mkdirSync, rmSync } from "node:fs";
import { join } from "node:path";
import { Prng } from "../../src/core/prng.ts";
import { Cluster } from "./cluster.ts";
import { Life } from "./life.ts";
import type { SmallOptions } from "./options.ts";
import { installCommands } from "./program.ts";
import type { Run, Soak } from "./run.ts";
import { Tally } from "./tally.ts";

const lifeMsMax = 15 * 60_000;
const overtimeMsMax = 10 * 60_000;
const [roundMsMin, roundMsMax] = [4000, 45_000];

export class SmallSoak implements Soak {
  private readonly tally = new Tally();
  readonly summary = this.tally;
  private life: Life | null = null;

  constructor(
    private readonly run: Run,
    private readonly options: SmallOptions,
  ) {}

  get shortfalls(): string[] {
    return this.tally.shortfalls(this.options.kinds, this.options.faultsMin);
  }

  /** With a reserve for the starts and restores, which have no faults. */
  private get isBehind(): boolean {
    const { durationMs, faultsMin } = this.options;
    return this.tally.faults.total * durationMs <= 1.4 * faultsMin * this.run.elapsedMs;
  }

  async perform(): Promise<void> {
    const { durationMs, sizes, seed, kinds, bug, tls } = this.options;
    const { tally, run } = this;
    const commands = installCommands(bug);
    const lives = sizes.length * Math.max(1, Math.ceil(durationMs / lifeMsMax / sizes.length));
    for (let index = 0; index < lives; index += 1) {
      const size = sizes[index % sizes.length]!;
      const name = `cluster ${index + 1} of ${lives}, ${size} replicas`;
      const folder = join(run.folder, `cluster-${index + 1}`);
      mkdirSync(folder);
      const random = new Prng(seed + index);
      const cluster = await Cluster.make(size, folder, run.watch, random, commands, tls);
      // Only the first cluster of each size begins on the last release.
      const ownKinds = kinds.filter((kind) => kind !== "upgrade" || index < sizes.length);
      this.life = await Life.begin(cluster, ownKinds, tally);
      const leftMs = (): number => (durationMs * (index + 1)) / lives - run.elapsedMs;
      const needsMore = (): boolean =>
        index === lives - 1 && this.shortfalls.length > 0 && leftMs() > -overtimeMsMax;
      let roundMs = roundMsMin;
      do {
        await this.life.round(roundMs, this.isBehind);
        run.say(
          `${name}: ${tally.faults.total} faults and ${tally.methods.total} calls checked so far`,
        );
        // The first rounds are short, so that a plain bug shows at once.
        roundMs = Math.max(roundMsMin, Math.min(3 * roundMs, roundMsMax, leftMs()));
      } while (leftMs() > 0 || cluster.released.size > 0 || needsMore());
      await this.life.end();
      this.life = null;
      run.say(`${name}: the backup restores to the state of the model`);
      rmSync(folder, { recursive: true });
    }
  }

  async explain(failure: Error): Promise<Error> {
    return this.life?.explain(failure) ?? failure;
  }
}
