/**
 * The backup's machine and its operator, who starts one `Recorder` after another: following ones and single runs. The
 * operator begins a new folder under the same path when the backup refuses the old one.
 *
 * Invariant: a run fails only for a cause that the simulator has injected.
 */
import { BackupError } from "../../../src/backup/backup-error.ts";
import { backupDefaults } from "../../../src/backup/defaults.ts";
import { Recorder } from "../../../src/backup/recorder.ts";
import type { Prng } from "../../../src/core/prng.ts";
import { exponential, logarithmicRange } from "../streams.ts";
import { anyOf } from "../workload/mix.ts";
import { Checker } from "./checker.ts";
import type { Cluster } from "./cluster.ts";
import { FileSystem } from "./file-system.ts";
import { type JoinStep, joinStepOf } from "./join-steps.ts";
import { Route } from "./link.ts";
import { fail, second } from "./loop.ts";
import { Process } from "./process.ts";
import { folderPath, type World } from "./world.ts";

/** A following backup rests for so many intervals between two scrubs, and two scrubs take at most so long. */
const scrubRestIntervals = 6;
const twoScrubsUs = 6 * second;

/** A failover, a question's timeout and the hold of a killed backup have ended so long after their cause. */
const aftermathUs = 35 * second;

const changes = new Set(["create", "write", "fsync", "rename", "unlink", "mkdir", "rmdir"]);

export interface Run {
  readonly process: Process;
  readonly recorder: Recorder;
  readonly follows: boolean;
  readonly startedUs: number;
  /** If it follows, it has seen all damage after it has run for so long. */
  readonly scrubUs: number;
  stop(): void;
  kill(): void;
}

/** A fault that waits for a file operation. */
export interface Trap {
  /** Null: any operation that changes something. */
  readonly syscall: string | null;
  /** Only operations during this step count. */
  readonly during?: JoinStep;
  skips: number;
  /** @returns Whether the operation fails. */
  spring(): boolean;
}

export class Backups {
  readonly disk = new FileSystem();
  readonly routes: Route[];
  checker: Checker;
  run: Run | null = null;
  traps: Trap[] = [];
  followShare: number;
  /** When the latest fault ends, and the latest one of this machine's disk. */
  disturbedUntilUs = Number.NEGATIVE_INFINITY;
  diskFailsUntilUs = -1;
  private reported = 0n;
  private refusals = 0;
  private readonly random: Prng;
  private readonly clockAheadUs: number;

  constructor(
    private readonly world: World,
    private readonly cluster: () => Cluster,
  ) {
    this.random = world.random("runs");
    this.followShare = anyOf(this.random, [0, 0.5, 0.5, 1]);
    this.clockAheadUs = anyOf(this.random, [0, 0, second]);
    this.routes = Array.from(
      { length: world.format.replicaCount },
      (_, replica) => new Route(world, replica, cluster),
    );
    this.checker = new Checker(world, this.disk, this.clockAheadUs);
    world.loop.onRest = () => this.watch();
  }

  async operate(): Promise<never> {
    for (;;) {
      await this.world.loop.sleep(
        Math.min(exponential(this.random, anyOf(this.random, [0.3, 3]) * second), 15 * second),
      );
      while (this.cluster().isRushing) await this.world.loop.sleep(second / 10);
      await this.runOnce();
    }
  }

  get joinStep(): JoinStep | undefined {
    return this.run === null ? undefined : joinStepOf(this.run.process);
  }

  newFolder(): void {
    this.run?.kill();
    this.world.note("bak", "new folder");
    this.disk.destroy(folderPath);
    this.checker = new Checker(this.world, this.disk, this.clockAheadUs);
    this.refusals = 0;
  }

  private async runOnce(): Promise<void> {
    const { world, checker } = this;
    const { history } = this.cluster();
    const before = { history, op: history.head };
    checker.histories.add(history);
    const { run, outcome } = this.start();
    this.run = run;
    this.reported = 0n;
    const result = await outcome;
    this.watch();
    this.run = null;
    run.process.kill();
    world.note("bak", "end", `${result}`);
    world.reach("gap", run.recorder.gaps);
    await world.loop.paused(async () => {
      if (checker !== this.checker) return;
      await checker.checkReports();
      if (result instanceof BackupError) this.onFailure(run, result);
      if (result !== true) return;
      world.reach("single run succeeded");
      checker.seenUntilUs = run.startedUs;
      await checker.onReport(run.recorder.restorable);
      if (history.endedNs === null) await checker.checkComplete(before);
    });
  }

  private start(): { run: Run; outcome: Promise<boolean | "killed" | BackupError> } {
    const { world, random } = this;
    const process = new Process(world.loop, this.disk, world.random("files"));
    process.operationUs = logarithmicRange(random, 20, 5000);
    process.syncUs = logarithmicRange(random, 500, 100_000);
    process.shortShare = anyOf(random, [0, 0.3]);
    process.hasQuota = world.random("quota").chance(0.5);
    process.clockAheadUs = this.clockAheadUs;
    process.onOperation = (syscall, path) => this.onOperation(syscall, path);
    const stopping = new AbortController();
    const settings = {
      follow: random.chance(this.followShare),
      intervalMs: logarithmicRange(random, 500, 4000),
      baseEveryMs: logarithmicRange(random, 2000, 60_000),
      baseBytesPerSecond: logarithmicRange(random, 2 ** 18, 2 ** 25),
      ...world.overrides.backupPlan?.settings,
    };
    world.note("bak", "start", JSON.stringify(settings));
    if (settings.follow) world.reach("following backup");
    const recorder = new Recorder({
      ...backupDefaults,
      ...settings,
      folder: { path: folderPath, host: process },
      cluster: world.format.cluster.reduceRight((id, word) => (id << 32n) | BigInt(word), 0n),
      links: this.routes.map((route) => route.connect(process)),
      scrubBytesPerSecond: 2 ** 24,
      keepMs: world.keepMs,
      joinEveryMs: world.joinEveryMs,
      signal: stopping.signal,
      log: (level, text) => {
        world.note("bak", level, text);
        if (text.startsWith("joined")) world.reach("segments joined");
        if (text.endsWith("were joined")) world.reach("parts removed");
      },
      onProgress: () => {},
    });
    let kill = (): void => {};
    const outcome = new Promise<boolean | "killed" | BackupError>((resolve, reject) => {
      kill = () => {
        process.kill();
        resolve("killed");
      };
      recorder
        .run()
        .then(resolve, (error: unknown) =>
          error instanceof BackupError ? resolve(error) : reject(error),
        );
    });
    const scrubUs = scrubRestIntervals * settings.intervalMs * 1000 + twoScrubsUs;
    const stop = (): void => process.after(0, () => stopping.abort());
    return {
      run: {
        process,
        recorder,
        follows: settings.follow,
        startedUs: world.loop.nowUs,
        scrubUs,
        stop,
        kill,
      },
      outcome,
    };
  }

  private onOperation(syscall: string, path: string): boolean {
    if (changes.has(syscall)) this.world.note("file", syscall, path);
    for (const trap of this.traps) {
      if (trap.during !== undefined && trap.during !== this.joinStep) continue;
      if (trap.syscall === null ? changes.has(syscall) : trap.syscall === syscall) trap.skips -= 1;
    }
    const due = this.traps.findIndex(({ skips }) => skips < 0);
    return due !== -1 && this.traps.splice(due, 1)[0]!.spring();
  }

  /** Sees every report, before anything else happens. */
  private watch(): void {
    const { run, checker, world } = this;
    const { loop } = world;
    if (checker.removalIsMisled && (run?.process.operationsInFlight ?? 0) === 0) {
      checker.removalIsMisled = false;
      void loop.paused(() => checker.checkReports(true));
    }
    if (run === null || !run.process.alive) return;
    const freeSinceUs = Math.max(run.startedUs, run.process.frozenUntilUs, this.diskFailsUntilUs);
    if (run.follows && loop.nowUs - run.scrubUs > freeSinceUs)
      checker.seenUntilUs = loop.nowUs - run.scrubUs;
    const { restorable } = run.recorder;
    if (restorable === this.reported) return;
    this.reported = restorable;
    world.note("bak", "restorable", `${restorable}`);
    void loop.paused(() => checker.onReport(restorable));
  }

  private onFailure({ follows, startedUs }: Run, { message }: BackupError): void {
    const { checker, world } = this;
    world.reach("run failed");
    if (this.diskFailsUntilUs >= startedUs && /EIO|ENOSPC/.test(message)) return;
    const asksForFolder = /\bnew (one|folder|or empty folder)/.test(message);
    const sound = this.disk.dependable();
    const isWrecked =
      checker.damagedUs !== -1 &&
      ["backup.json", "bases"].every(
        (name) => sound.filesBelow(`${folderPath}/${name}`).length === 0,
      );
    const isRefusal = checker.histories.size > 1 && asksForFolder;
    if (isRefusal) world.reach("folder refused another ledger");
    // Damage has taken both the witness and the files from which it could be replayed.
    const isUnprovable = checker.damagedUs !== -1 && message.includes("too damaged to prove");
    if (isUnprovable) world.reach("folder too damaged for a proof");
    if (isRefusal || isUnprovable || (isWrecked && asksForFolder)) {
      // A supervisor tries again a few times before anybody reads the message.
      this.refusals += 1;
      if (this.refusals > this.random.below(4)) this.newFolder();
      return;
    }
    const isDisturbed =
      this.disturbedUntilUs + aftermathUs >= startedUs || checker.damagedUs !== -1;
    const lostItsFiles =
      checker.damagedUs >= startedUs && (isWrecked || message.includes("ENOENT"));
    if (follows ? lostItsFiles : isDisturbed) return;
    fail(`the backup has failed without a cause: ${message}`);
  }
}
