/**
 * Takes a backup: once, or until it is stopped. These run at the same time:
 *
 *   replicas.ts   asks all replicas for their state
 *   copy-log.ts   copies the log, and waits for nothing else, because replicas keep it only briefly
 *   health.ts     surveys and scrubs the folder
 *   upkeep.ts     repairs, copies bases, prunes and joins
 *
 * Invariants:
 * - Only the loop in this file extends the log.
 * - A single run succeeds only if a survey at its end finds the folder healthy, with every op that it set out to copy.
 */
import { setMaxListeners } from "node:events";
import { levelLatest } from "../core/format-level.ts";
import { BackupError } from "./backup-error.ts";
import { type Catalog, readCatalog } from "./catalog.ts";
import { Diverged, type LogStart, logStartOf } from "./continuity.ts";
import { LogCopy } from "./copy-log.ts";
import { lockFolder } from "./folder-lock.ts";
import { Health } from "./health.ts";
import {
  drawBackupId,
  type Identity,
  identityDifference,
  isBackupFolder,
  storeIdentity,
} from "./identity.ts";
import { type Moment, whenText } from "./names.ts";
import { storeNote } from "./notes.ts";
import { outdatedText } from "./outdated.ts";
import { idleMs, type RecorderOptions } from "./recorder-options.ts";
import { type ReplicaReport, Replicas } from "./replicas.ts";
import { Upkeep } from "./upkeep.ts";

export type { RecorderOptions };

/** A replica may take a quarter of `--interval` for an answer, within these limits. */
const overdueMsMin = 250;
const overdueMsMax = 2000;
/** The log's loop has hung if a turn takes this long, as on a network share that is gone. */
const hungMs = 60_000;

interface Parts {
  readonly copy: LogCopy;
  readonly health: Health;
  readonly upkeep: Upkeep;
}

export class Recorder {
  writtenBytes = 0;
  private readonly replicas: Replicas;
  /** Aborts when the caller stops the recorder, and when it ends by itself. */
  private readonly ending = new AbortController();
  private parts: Parts | null = null;
  private readonly tasks: Promise<void>[] = [];
  private readonly taskErrors: unknown[] = [];
  private hasCaughtUp: boolean;
  private answeredMs = 0;
  private turnedMs = 0;
  private silent = false;
  private stuck = false;
  /** Why this release cannot back the ledger up any more, or null. */
  private outdated: string | null = null;

  constructor(private readonly options: RecorderOptions) {
    const { links, cluster, folder, follow, intervalMs } = options;
    const { signal } = this.ending;
    setMaxListeners(links.length + 10, signal);
    const progress = () => ({
      op: Math.max(this.parts?.copy.opCommitted ?? -1, this.catalog?.opKnown ?? -1),
      restorable: this.restorable,
    });
    const overdueMs = Math.min(Math.max(intervalMs / 4, overdueMsMin), overdueMsMax);
    this.replicas = new Replicas({
      links,
      cluster,
      progress,
      host: folder.host,
      overdueMs,
      signal,
    });
    this.hasCaughtUp = follow;
  }

  /** From the latest survey. */
  get catalog(): Catalog | null {
    return this.parts?.health.catalog ?? null;
  }

  /** Nanoseconds; 0: nothing is restorable. */
  get restorable(): bigint {
    return this.parts?.health.restorable ?? 0n;
  }

  get gaps(): number {
    return this.parts?.copy.gaps ?? 0;
  }

  get problemsFound(): number {
    return this.parts?.health.problemsFound ?? 0;
  }

  /** Attempts in a row at a base or a repair. */
  get failures(): number {
    return this.parts?.upkeep.failures ?? 0;
  }

  /** Null while the backup is healthy and current. Otherwise why not, as one line. */
  get trouble(): string | null {
    if (this.parts === null || this.sources.length === 0)
      return "no replica answers; see the backup's log";
    if (this.outdated !== null) return this.outdated;
    if (this.stuck) return "no replica can read the next op";
    const { copy, health } = this.parts;
    if (this.nowMs - this.replicas.confirmedMs > this.options.patienceMs)
      return "no primary with a quorum answers";
    if (!copy.isFlowing) return "the log waits for a checkpoint to start from";
    return this.nowMs - this.turnedMs > hungMs ? "the folder does not respond" : health.trouble;
  }

  private get nowMs(): number {
    return this.options.folder.host.monotonicMs();
  }

  /**
   * @returns False if it was stopped, which is how one that follows ends.
   * @throws {BackupError}
   */
  async run(): Promise<boolean> {
    const { folder, signal } = this.options;
    const stop = (): void => this.ending.abort();
    const unlock = await lockFolder(folder);
    signal.addEventListener("abort", stop);
    if (signal.aborted) stop();
    try {
      this.parts = await this.open();
      return this.parts !== null && (await this.work(this.parts));
    } catch (error) {
      await this.endTasks();
      if (error instanceof Diverged && !error.recurs)
        await this.parts?.copy.refuse().catch(() => {});
      // Otherwise no later start would get as far as pruning.
      if (error instanceof BackupError && error.isDiskFull) {
        await this.parts?.upkeep.prune(signal).catch(() => {});
        await this.parts?.upkeep.removePartsNow(signal).catch(() => {});
      }
      throw error;
    } finally {
      await this.parts?.copy.discard();
      signal.removeEventListener("abort", stop);
      unlock();
    }
  }

  private async work(parts: Parts): Promise<boolean> {
    const { copy, health, upkeep } = parts;
    await health.survey();
    this.begin(this.replicas.poll());
    if (this.options.follow)
      this.begin(health.keepSurveying(), health.keepScrubbing(), upkeep.run());
    // The scrubber goes first, so that the one base of this run does not build on damage.
    else this.begin(health.scrubOnce().then(() => upkeep.run()));
    const complete = await this.record(parts);
    await this.endTasks();
    await copy.save(this.checkedClaim());
    if (this.taskErrors.length > 0) throw this.taskErrors[0];
    if (!complete) return false;
    await health.survey();
    // The replicas' metrics show what a single run has reached.
    await this.replicas.askAll();
    if (health.trouble === null) return true;
    throw new BackupError(
      `files were lost while the backup ran; run it again. The cause: ${health.trouble}`,
    );
  }

  /** A task that fails ends the backup. */
  private begin(...tasks: Promise<void>[]): void {
    const fail = (error: unknown): void => {
      this.taskErrors.push(error);
      this.ending.abort();
    };
    this.tasks.push(...tasks.map((task) => task.catch(fail)));
  }

  private async endTasks(): Promise<void> {
    this.ending.abort();
    await Promise.all(this.tasks);
  }

  /** Returns null if it was stopped while it waited for a replica. */
  private async open(): Promise<Parts | null> {
    const { options, onWritten, onGap } = this;
    const { signal } = this.ending;
    this.answeredMs = this.nowMs;
    if (!isBackupFolder(options.folder) && (await this.createIdentity()) === null) return null;
    const { catalog, start } = await this.readFolder();
    const sources = (): ReplicaReport[] => this.sources;
    const copy: LogCopy = new LogCopy(
      {
        backup: { folder: catalog.folder, identity: catalog.identity },
        awaitsReplica: () => this.replicas.awaitsOne,
        bridge: (head) => upkeep.bridge(head),
        ...{ sources, onWritten, onGap },
      },
      start,
      catalog.heads,
    );
    const health = new Health(catalog, copy, options, signal);
    const hasCaughtUp = (): boolean => this.hasCaughtUp;
    const upkeep = new Upkeep(options, { copy, health, sources, hasCaughtUp, onWritten, signal });
    return { copy, health, upkeep };
  }

  /** The log continues its last file that is intact. */
  private async readFolder(): Promise<{ catalog: Catalog; start: LogStart | null }> {
    const { folder, cluster } = this.options;
    for (const damaged = new Set<string>(); ;) {
      const catalog = await readCatalog(folder, { damaged });
      if (catalog.identity.cluster !== `${cluster}`) {
        throw new BackupError(
          `'${folder.path}' is a backup of cluster ${catalog.identity.cluster}; give that with --cluster, or give another folder.`,
        );
      }
      try {
        return { catalog, start: await logStartOf(catalog) };
      } catch (error) {
        if (!(error instanceof BackupError) || error.damaged === null || damaged.has(error.damaged))
          throw error;
        damaged.add(error.damaged);
        await storeNote(catalog, "damaged", error.damaged);
      }
    }
  }

  private async createIdentity(): Promise<Identity | null> {
    const { signal } = this.ending;
    while (!signal.aborted) {
      await this.replicas.askAll();
      const [first, ...others] = this.replicas.answering;
      this.checkAnswers(first !== undefined);
      if (first === undefined) {
        await this.options.folder.host.sleep(100, signal);
        continue;
      }
      const other = others.find(({ identity }) => identityDifference(first.identity, identity));
      if (other !== undefined) {
        throw new BackupError(
          `${first.link.name} and ${other.link.name} do not belong to one cluster; check --addresses, and run 'pacioli status'.`,
        );
      }
      const { folder } = this.options;
      const firstFiles = Array.from(
        { length: first.identity.replicaCount },
        (_, index) =>
          [first, ...others].find(({ replica }) => replica === index)?.identity.firstFiles[index] ??
          "",
      );
      const identity = { ...first.identity, firstFiles, backupId: drawBackupId(folder) };
      await storeIdentity({ folder, identity });
      return identity;
    }
    return null;
  }

  private get sources(): ReplicaReport[] {
    const own = this.catalog?.identity;
    return this.replicas.answering.filter(
      ({ identity }) => own && identityDifference(own, identity) === null,
    );
  }

  /** @returns Whether a single run is complete. */
  private async record({ copy, health, upkeep }: Parts): Promise<boolean> {
    const { folder, follow, intervalMs } = this.options;
    const { signal } = this.ending;
    const startedMs = this.nowMs;
    let savedMs = startedMs;
    let target = Number.POSITIVE_INFINITY;
    this.answeredMs = startedMs;
    while (!signal.aborted) {
      this.turnedMs = this.nowMs;
      const more = await copy.step();
      this.checkedClaim();
      this.checkAnswers(this.sources.length > 0);
      this.checkProgress(copy);
      this.checkLevel();
      // A view change may discard the op that an earlier claim named.
      if (!this.hasCaughtUp) target = Math.min(target, this.targetOp(startedMs));
      const catchesUp = !this.hasCaughtUp && copy.isFlowing && copy.op >= target;
      const { awaitedOp } = upkeep;
      const isAwaited = copy.saved === null || (copy.saved.op < awaitedOp && awaitedOp <= copy.op);
      if (catchesUp || isAwaited || copy.isFull || this.nowMs - savedMs >= intervalMs) {
        savedMs = this.nowMs;
        await copy.save(this.checkedClaim());
        this.hasCaughtUp ||= catchesUp;
      }
      if (!follow && upkeep.isIdle && health.isCurrent) return true;
      if (!more) await folder.host.sleep(idleMs, signal);
    }
    return false;
  }

  /** The op that a single run must reach; infinity while that is unknown. */
  private targetOp(startedMs: number): number {
    const claim = this.checkedClaim();
    if (claim !== null) return claim.op;
    const waits = this.nowMs - startedMs < this.options.patienceMs;
    if (waits || this.sources.length === 0) return Number.POSITIVE_INFINITY;
    const { troubles } = this.replicas;
    const why = troubles === "" ? "" : ` (${troubles})`;
    throw new BackupError(
      `no primary with a quorum answers, so the backup may lack the latest ops${why}; give the address ` +
        "of every replica, and run 'pacioli status'.",
    );
  }

  /**
   * The latest claim that counts.
   * @throws {BackupError} if it shows that the cluster is not the backup's.
   */
  private checkedClaim(): Moment | null {
    const { folder } = this.options;
    const { confirmed } = this.replicas;
    // A single stranger may be a leftover. A primary with a quorum is the cluster.
    const difference = confirmed && identityDifference(this.catalog!.identity, confirmed.identity);
    if (difference !== null) {
      throw new BackupError(
        `the cluster cannot continue the backup in '${folder.path}', because it ${difference}. Keep this ` +
          "folder for the earlier ledger, and back up into a new one.",
      );
    }
    if (confirmed === null) return null;
    const { claim, commit, knownOp } = confirmed;
    if (claim.op < knownOp || this.parts!.copy.differsFrom(confirmed)) throw new Diverged(folder);
    // Until the primary has executed that op, nothing shows that it is the one that the backup has.
    return claim.op === knownOp && commit < knownOp ? null : claim;
  }

  private checkAnswers(answered: boolean): void {
    const { follow, links, log, patienceMs } = this.options;
    if (answered) {
      if (this.silent) log("info", "a replica answers again");
      this.silent = false;
      this.answeredMs = this.nowMs;
      return;
    }
    const isHopeless = this.replicas.unsupported.size === links.length;
    if (this.silent || (!isHopeless && this.nowMs - this.answeredMs < patienceMs)) return;
    const why = this.replicas.troubles || "those that answer are not those of this folder";
    const text = `no replica answers the backup (${why}); ${this.silenceAdvice}.`;
    if (!follow) throw new BackupError(text);
    log("error", text, "backup_no_replica");
    this.silent = true;
  }

  private get silenceAdvice(): string {
    if (this.replicas.unsupported.size > 0)
      return "back up with the release of the replicas, or upgrade them first";
    return this.options.links.every(({ isUnreachable }) => isUnreachable)
      ? "start the replicas, correct --addresses, or check the network and its name servers"
      : 'check --addresses, --cluster and the --tls options, that its identity has "admin": "all", and that the replicas run Pacioli 0.6.0 or later';
  }

  /** A backup that follows goes on for as long as it can read the log, which a later release can restore. */
  private checkLevel(): void {
    const { folder, follow, log } = this.options;
    const later = this.sources.find(({ level }) => level > levelLatest.number);
    if (later === undefined || this.outdated !== null) return;
    this.outdated = outdatedText(folder.path, later.level);
    if (!follow) throw new BackupError(`${this.outdated}.`);
    log("error", this.outdated, "backup_outdated");
  }

  private checkProgress({ op, stuckSinceMs }: LogCopy): void {
    const { follow, log, patienceMs } = this.options;
    const wasStuck = this.stuck;
    this.stuck = stuckSinceMs !== null && this.nowMs - stuckSinceMs >= patienceMs;
    if (!this.stuck || wasStuck) return;
    const text =
      `no replica can read op ${op + 1} from its journal, so the backup cannot continue before the next ` +
      "checkpoint; do not restart a single server until then, and check its disk.";
    if (!follow) throw new BackupError(text);
    log("error", text, "backup_stuck");
  }

  private readonly onWritten = (bytes: number): void => {
    this.writtenBytes += bytes;
  };

  private readonly onGap = (end: Moment, restartOp: number): void => {
    this.options.log(
      "warn",
      `gap: the replicas no longer have ops ${end.op + 1} to ${restartOp}, so nothing after ` +
        `${whenText(end)} is restorable until a new base is complete. To avoid gaps, use ` +
        "--follow, or raise the replicas' --backup-spool",
      "backup_gap",
    );
  };
}
