/**
 * Takes a backup: once, or until it is stopped. Three things run at the same time:
 *
 *   replicas.ts    asks all replicas for their state
 *   copy-log.ts    copies the log, first, because replicas keep it only briefly
 *   copy-base.ts   copies a checkpoint, when the log has none yet or the last one is old; otherwise prune.ts may run
 *
 * Invariants:
 * - A base is stored only when the durable log reaches it, so a base never lies in a gap.
 * - `restorable` is a time that a restore from the folder reaches. It stands still from a gap until the next base.
 * - Only the main loop writes the log and stores bases. Pruning never overlaps with a base that is not stored yet.
 */

import { BackupError } from "./backup-error.ts";
import { type Base, readBase, storeBase } from "./bases.ts";
import { type Catalog, readCatalog, restorableTime } from "./catalog.ts";
import { BaseFailure, copyBase } from "./copy-base.ts";
import { divergedError, LogCopy, type LogStart } from "./copy-log.ts";
import { lockFolder } from "./folder-lock.ts";
import type { Folder } from "./host.ts";
import {
  formatOf,
  type Identity,
  identityDifference,
  identityText,
  isBackupFolder,
} from "./identity.ts";
import { checkEnd, readSegment } from "./log-files.ts";
import { identityName, type Moment, timeText } from "./names.ts";
import { type Position, positionOf } from "./prepares.ts";
import { prune } from "./prune.ts";
import { type BackupLink, type ReplicaReport, Replicas } from "./replicas.ts";
import { storeText } from "./stored-files.ts";

export interface RecorderOptions {
  readonly folder: Folder;
  readonly cluster: bigint;
  readonly links: readonly BackupLink[];
  /** Continue until the signal aborts. Otherwise end once everything up to now is restorable. */
  readonly follow: boolean;
  /** How often the log is made durable. */
  readonly intervalMs: number;
  readonly baseEveryMs: number;
  readonly baseBytesPerSecond: number;
  /** Null: keep everything. */
  readonly keepMs: number | null;
  /** How long a single run waits for any answer, and for a primary with a quorum. */
  readonly patienceMs: number;
  readonly signal: AbortSignal;
  readonly log: (level: "error" | "warn" | "info", text: string) => void;
  readonly onProgress: (blocksDone: number, blocksAll: number) => void;
}

/** Between two questions for the log, once the backup has caught up. */
const idleMs = 25;
/** A single run fails after this many attempts at a base. Their pauses outlast the hold of a backup that was killed. */
const baseAttemptsMax = 7;
const pruneEveryMs = 3_600_000;

const nsPerMs = 1_000_000n;

export class Recorder {
  /** Nanoseconds; 0: nothing is restorable. */
  restorable = 0n;
  gaps = 0;
  writtenBytes = 0;
  private readonly replicas: Replicas;
  /** Aborts when the caller stops the recorder, and when it ends by itself. */
  private readonly ending = new AbortController();
  private identity: Identity | null = null;
  private copy: LogCopy | null = null;
  /** The latest base of the log's current run. */
  private base: Moment | null = null;
  /** The base that is being copied, or the pruning. */
  private chore: Promise<void> | null = null;
  private choreError: unknown = null;
  /** A base that waits for the log to reach it. */
  private copied: Base | null = null;
  private basesStored = 0;
  private baseFailures = 0;
  private answeredMs = 0;
  private silent = false;
  private stuck = false;
  private prunedMs = Number.NEGATIVE_INFINITY;

  constructor(private readonly options: RecorderOptions) {
    const { links, cluster } = options;
    const progress = () => ({ op: this.copy?.op ?? -1, restorable: this.restorable });
    this.replicas = new Replicas({ links, cluster, progress, host: options.folder.host });
  }

  /** Null while the backup is current. Otherwise why not, as one line. */
  get trouble(): string | null {
    if (this.sources.length === 0) return "no replica answers; see the backup's log";
    if (this.stuck) return "no replica can read the next op";
    return this.base === null ? "the log has no base yet" : null;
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
    let polling: Promise<void> | null = null;
    try {
      const copy = await this.open();
      if (copy === null) return false;
      polling = this.replicas.poll(this.ending.signal);
      const complete = await this.record(copy);
      await this.save(copy);
      if (complete) await this.prune();
      // The replicas' metrics show what a single run has reached.
      if (complete) await this.replicas.askAll();
      return complete;
    } catch (error) {
      if (!(error instanceof BackupError && error.isDiskFull)) throw error;
      // Otherwise no later start would get as far as pruning.
      stop();
      await this.chore;
      await this.prune(signal).catch(() => {});
      throw error;
    } finally {
      stop();
      await Promise.allSettled([polling, this.chore]);
      await this.copy?.discard();
      signal.removeEventListener("abort", stop);
      unlock();
    }
  }

  /** Returns null if it was stopped while it waited for a replica. */
  private async open(): Promise<LogCopy | null> {
    const { folder, log } = this.options;
    const catalog = isBackupFolder(folder) ? await readCatalog(folder) : null;
    if (catalog !== null && catalog.identity.cluster !== `${this.options.cluster}`) {
      throw new BackupError(
        `'${folder.path}' is a backup of cluster ${catalog.identity.cluster}; give that with --cluster, or give another folder.`,
      );
    }
    for (const problem of catalog?.problems.slice(0, 10) ?? []) log("error", problem);
    this.restorable = (catalog && restorableTime(catalog)) ?? 0n;
    const start = catalog === null ? null : await logStartOf(catalog);
    this.base = catalog?.runs.at(-1)?.bases.at(-1) ?? null;
    this.answeredMs = this.options.folder.host.monotonicMs();
    const identity = catalog?.identity ?? (await this.createIdentity());
    if (identity === null) return null;
    this.identity = identity;
    const { onWritten, onGap } = this;
    const sources = (): ReplicaReport[] => this.sources;
    this.copy = new LogCopy({ folder, identity, sources, onWritten, onGap }, start);
    return this.copy;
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
      await storeText(this.options.folder, identityText(first.identity), () => identityName);
      return first.identity;
    }
    return null;
  }

  private belongs({ identity }: ReplicaReport): boolean {
    return this.identity !== null && identityDifference(this.identity, identity) === null;
  }

  private get sources(): ReplicaReport[] {
    return this.replicas.answering.filter((report) => this.belongs(report));
  }

  /** @returns Whether a single run is complete. */
  private async record(copy: LogCopy): Promise<boolean> {
    const { follow, intervalMs } = this.options;
    const { signal } = this.ending;
    const startedMs = this.options.folder.host.monotonicMs();
    let savedMs = startedMs;
    let target = Number.POSITIVE_INFINITY;
    while (!signal.aborted) {
      const more = await copy.step();
      this.checkedClaim();
      this.checkAnswers(this.sources.length > 0);
      this.checkProgress(copy);
      if (copy.isFull || this.options.folder.host.monotonicMs() - savedMs >= intervalMs) {
        savedMs = this.options.folder.host.monotonicMs();
        await this.save(copy);
      }
      await this.storeCopied(copy);
      this.beginChore(copy);
      if (!follow) {
        // A view change may discard the op that an earlier claim named.
        target = Math.min(target, this.targetOp(startedMs));
        const based = this.base !== null && this.chore === null && this.copied === null;
        if (based && copy.op >= target) return true;
      }
      if (!more) await this.options.folder.host.sleep(idleMs, signal);
    }
    return false;
  }

  /** The op that a single run must reach; infinity while that is unknown. */
  private targetOp(startedMs: number): number {
    const claim = this.checkedClaim();
    if (claim !== null) return claim.op;
    const waits = this.options.folder.host.monotonicMs() - startedMs < this.options.patienceMs;
    if (waits || this.sources.length === 0) return Number.POSITIVE_INFINITY;
    throw new BackupError(
      "no primary with a quorum answers, so the backup may lack the latest ops; give the address " +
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
    const difference = confirmed && identityDifference(this.identity!, confirmed.identity);
    if (difference !== null) {
      throw new BackupError(
        `the cluster cannot continue the backup in '${folder.path}', because it ${difference}. Keep this ` +
          "folder for the earlier books, and back up into a new one.",
      );
    }
    if (confirmed === null) return null;
    const isBehind = confirmed.claim.op < confirmed.knownOp;
    if (isBehind || this.copy!.differsFrom(confirmed)) throw divergedError(folder);
    return confirmed.claim;
  }

  private checkAnswers(answered: boolean): void {
    const { follow, log, patienceMs } = this.options;
    if (answered) {
      if (this.silent) log("info", "a replica answers again");
      this.silent = false;
      this.answeredMs = this.options.folder.host.monotonicMs();
      return;
    }
    if (this.silent || this.options.folder.host.monotonicMs() - this.answeredMs < patienceMs)
      return;
    const why = this.replicas.troubles || "those that answer are not those of this folder";
    const text =
      `no replica answers the backup (${why}); check --addresses and --cluster, that its ` +
      "identity has the right admin, and that the replicas run a release with backups.";
    if (!follow) throw new BackupError(text);
    log("error", text);
    this.silent = true;
  }

  private checkProgress({ op, stuckSinceMs }: LogCopy): void {
    const { follow, log, patienceMs } = this.options;
    const wasStuck = this.stuck;
    this.stuck =
      stuckSinceMs !== null && this.options.folder.host.monotonicMs() - stuckSinceMs >= patienceMs;
    if (!this.stuck || wasStuck) return;
    const text =
      `no replica can read op ${op + 1} from its journal, so the backup cannot continue before the next ` +
      "checkpoint; do not restart a single server until then, and check its disk.";
    if (!follow) throw new BackupError(text);
    log("error", text);
  }

  private async save(copy: LogCopy): Promise<void> {
    await copy.save(this.checkedClaim());
    if (this.base !== null && copy.end !== null) this.restorable = copy.end.time;
  }

  private readonly onWritten = (bytes: number): void => {
    this.writtenBytes += bytes;
  };

  private readonly onGap = (end: Moment, restartOp: number): void => {
    if (this.base !== null) this.restorable = end.time;
    this.gaps += 1;
    this.base = null;
    this.options.log(
      "warn",
      `gap: the replicas no longer have ops ${end.op + 1} to ${restartOp}, so nothing after ` +
        `${timeText(end.time)} is restorable until a new base is complete. To avoid gaps, use ` +
        "--follow, or raise the replicas' --backup-spool",
    );
  };

  // Bases and pruning.

  private async storeCopied(copy: LogCopy): Promise<void> {
    const { copied, choreError } = this;
    if (choreError !== null) throw choreError;
    if (copied === null || copied.op > copy.op) return;
    // Otherwise a gap has overtaken it. The next base uses its packs.
    if (copied.op >= copy.runStart) {
      await copy.save(null);
      await storeBase(this.options.folder, this.identity!, copied);
      copy.noteBase(positionOf(copied.state.words));
      this.base = copied;
      this.basesStored += 1;
      this.prunedMs = Number.NEGATIVE_INFINITY;
      await this.save(copy);
      this.options.log("info", `the base at op ${copied.op} is complete`);
    }
    this.copied = null;
  }

  private beginChore(copy: LogCopy): void {
    if (this.chore !== null || this.copied !== null || copy.runStart === -1) return;
    const { follow } = this.options;
    // Pruning goes first, or frequent bases would starve it.
    const prunes =
      follow &&
      this.base !== null &&
      this.options.folder.host.monotonicMs() - this.prunedMs >= pruneEveryMs;
    const from = prunes ? undefined : this.baseSource(copy);
    if (!prunes && from === undefined) return;
    this.chore = (from === undefined ? this.prune() : this.copyFrom(from))
      .catch((error: unknown) => {
        this.choreError = error;
      })
      .finally(() => {
        this.chore = null;
      });
  }

  /** The replica to copy a base from, if one is due. */
  private baseSource(copy: LogCopy): ReplicaReport | undefined {
    const { base } = this;
    const { baseEveryMs, follow } = this.options;
    if (base !== null) {
      const age = (this.checkedClaim()?.time ?? this.restorable) - base.time;
      // One base is enough for a single run, however fast the cluster moves on.
      if (age < BigInt(baseEveryMs) * nsPerMs || (!follow && this.basesStored > 0))
        return undefined;
    }
    const opMin = base === null ? copy.runStart : base.op + 1;
    const able = this.sources.filter(({ checkpointOp }) => checkpointOp >= opMin);
    return able[this.baseFailures % able.length];
  }

  private async copyFrom(from: ReplicaReport): Promise<void> {
    const { folder, follow, log, onProgress, baseBytesPerSecond: bytesPerSecond } = this.options;
    const { signal } = this.ending;
    const { onWritten } = this;
    try {
      const catalog = await readCatalog(folder);
      this.copied = await copyBase({
        catalog,
        from,
        bytesPerSecond,
        signal,
        onWritten,
        onProgress,
      });
      this.baseFailures = 0;
    } catch (error) {
      if (!(error instanceof BaseFailure)) throw error;
      if (signal.aborted) return;
      this.baseFailures += 1;
      const text = `cannot copy a base from ${from.link.name}, because ${error.message}`;
      if (!follow && this.baseFailures === baseAttemptsMax) {
        throw new BackupError(`${text}; run the backup again to continue.`);
      }
      log("warn", `${text}; trying again`);
      await this.options.folder.host.sleep(Math.min(300 * 2 ** this.baseFailures, 30_000), signal);
    }
  }

  private async prune(signal = this.ending.signal): Promise<void> {
    const { folder, keepMs, log } = this.options;
    this.prunedMs = this.options.folder.host.monotonicMs();
    if (keepMs === null) return;
    const result = await prune(folder, BigInt(keepMs) * nsPerMs, signal);
    if (typeof result === "string") log("error", `--keep removes nothing, because ${result}`);
    else if (result > 0) log("info", `removed ${result} files that are older than --keep`);
  }
}

/** Reads the file that the log ends in, so that the next op is checked against it. */
async function logStartOf({ folder, identity, runs }: Catalog): Promise<LogStart | null> {
  const run = runs.at(-1);
  if (run === undefined) return null;
  const segment = run.segments.find(({ op }) => op === run.last.op);
  let last: Position | undefined;
  if (segment === undefined) {
    last = positionOf((await readBase(folder, identity, run.bases.at(-1)!)).state.words);
  } else {
    const prepares = await readSegment(folder, formatOf(identity).cluster, segment);
    for (const { position } of prepares) last = position;
  }
  if (run.end !== null) checkEnd(folder, run.end, last!);
  return { runStart: run.start, last: last!, end: run.end };
}
