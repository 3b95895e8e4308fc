/**
 * The slow work of a backup, one task at a time and in this order of urgency:
 *
 *   repair   copy lost ops again ▶ copy a base if one is needed ▶ mend older bases ▶ write off what stays lost
 *   prune    remove what `--keep` no longer needs
 *   join     turn small segments into few
 *   base     copy a checkpoint when the last one is old
 *
 * Invariants:
 * - A base is stored only when the durable log has its very op, so a base never lies in a gap or in another history.
 * - A loss is written off only after a repair was tried, and while the latest moment is restorable. That removes no
 *   file: the lost time returns if the files do.
 * - Pruning never overlaps with a base that is not stored yet.
 */
import { u128Equal } from "../core/u128.ts";
import { BackupError, withoutReplaceAdvice } from "./backup-error.ts";
import { type Base, storeBase } from "./bases.ts";
import type { Catalog, Fault } from "./catalog.ts";
import { checksumAt, provenCheckpoint, replayedWitness } from "./continuity.ts";
import { copyBase } from "./copy-base.ts";
import type { LogCopy } from "./copy-log.ts";
import type { Health } from "./health.ts";
import { storeIdentity } from "./identity.ts";
import { JoinRound } from "./join.ts";
import { mendBase, refill } from "./mend.ts";
import { type Head, storeNote, type Witness } from "./notes.ts";
import { prune } from "./prune.ts";
import { idleMs, type RecorderOptions } from "./recorder-options.ts";
import { CopyFailure } from "./remote-checkpoint.ts";
import type { ReplicaReport } from "./replicas.ts";
import type { Hole } from "./runs.ts";
import { removeStored } from "./stored-files.ts";
import { Turns } from "./turns.ts";

/** A single run fails after this many attempts in a row. Their pauses outlast the hold of a backup that was killed. */
const attemptsMax = 7;
const pruneEveryMs = 3_600_000;
/** The pause between two rounds of joining, as a share of `joinEveryMs`. A round delays a base by about as much at most. */
const joinPauseShare = 0.25;
const nsPerMs = 1_000_000n;

interface Parts {
  readonly copy: LogCopy;
  readonly health: Health;
  readonly sources: () => readonly ReplicaReport[];
  /** False while a single run has not yet saved the ops that it set out to copy. */
  readonly hasCaughtUp: () => boolean;
  readonly onWritten: (bytes: number) => void;
  readonly signal: AbortSignal;
}

/** Attempts in a row that have failed. */
interface Series {
  failures: number;
}

export class Upkeep {
  /** Apart, so that failing bases do not make the log wait. */
  private readonly tasks: Series = { failures: 0 };
  private readonly proofs: Series = { failures: 0 };
  /** Nothing is due. */
  isIdle = false;
  /** The log should be saved as soon as it has this op. */
  awaitedOp = -1;
  /** A replica holds one checkpoint at a time, so the proof at a gap ends a copy and waits for it. */
  private readonly holds = new Turns();
  private copying = new AbortController();
  private basesStored = 0;
  private prunedMs = Number.NEGATIVE_INFINITY;
  private joinDueMs = Number.NEGATIVE_INFINITY;
  private replayed: { readonly op: number; readonly witness: Witness | null } | null = null;

  constructor(
    private readonly options: RecorderOptions,
    private readonly parts: Parts,
  ) {
    parts.signal.addEventListener("abort", () => this.copying.abort());
  }

  get failures(): number {
    return this.tasks.failures + (this.parts.copy.isFlowing ? 0 : this.proofs.failures);
  }

  /** Until the signal aborts. @throws {BackupError} */
  async run(): Promise<void> {
    const { copy, health, signal, sources, hasCaughtUp } = this.parts;
    while (!signal.aborted) {
      const isReady = copy.isFlowing && copy.saved !== null && sources().length > 0;
      const task = isReady ? this.nextTask() : null;
      this.isIdle = isReady && task === null && hasCaughtUp();
      if (this.isIdle) this.tasks.failures = 0;
      if (isReady) health.logRecovery();
      if (task !== null) await this.attempt(this.tasks, task);
      await this.options.folder.host.sleep(task === null ? idleMs : 1, signal);
    }
  }

  private nextTask(): (() => Promise<unknown>) | null {
    const { folder, follow, baseEveryMs } = this.options;
    const { health, sources, hasCaughtUp } = this.parts;
    if (health.trouble !== null) return () => this.repair();
    if (!hasCaughtUp()) return null;
    // Pruning goes first, or frequent bases would starve it.
    if (folder.host.monotonicMs() - this.prunedMs >= pruneEveryMs) return () => this.prune();
    if (folder.host.monotonicMs() >= this.joinDueMs) return () => this.join();
    const { op, time } = health.catalog.ranges.at(-1)!.run.bases.at(-1)!;
    const isOld = health.restorable - time >= BigInt(baseEveryMs) * nsPerMs;
    // One base is enough for a single run, however fast the cluster moves on.
    const isDue = isOld && (follow || this.basesStored === 0);
    return isDue && sources().some(({ checkpointOp }) => checkpointOp > op)
      ? () => this.addBase(op + 1)
      : null;
  }

  /** Null after a failure that a later attempt may overcome. */
  private async attempt<T>(series: Series, task: () => Promise<T>): Promise<T | null> {
    const { folder, follow, log } = this.options;
    const { health, signal } = this.parts;
    try {
      return await task();
    } catch (error) {
      if (error instanceof BackupError && error.damaged !== null)
        await health.onDamage(error.damaged);
      else if (error instanceof BackupError && error.isMissing) await health.survey();
      else if (!(error instanceof CopyFailure)) throw error;
      if (signal.aborted) return null;
      series.failures += 1;
      const text = withoutReplaceAdvice(error.message);
      if (!follow && series.failures >= attemptsMax)
        throw new BackupError(`${text}; run the backup again to continue.`);
      log("warn", `${text}; trying again`, "backup_copy_failed");
      await folder.host.sleep(Math.min(300 * 2 ** series.failures, 30_000), signal);
      return null;
    }
  }

  /** Each attempt in a row takes another replica. */
  private async fromCheckpoint<T>(
    series: Series,
    opMin: number,
    use: (from: ReplicaReport) => Promise<T>,
  ): Promise<T> {
    const able = this.parts.sources().filter(({ checkpointOp }) => checkpointOp >= opMin);
    const from = able[series.failures % able.length];
    if (from === undefined) {
      throw new CopyFailure(
        `cannot copy a base, because no replica has a checkpoint from op ${opMin} on`,
      );
    }
    return this.holds.take(() => use(from)).catch(naming("a base", from));
  }

  /** See `LogCopyOptions.bridge`. The log's loop calls it, while a task may be running. */
  bridge(head: Head | null): Promise<Head | null> {
    this.copying.abort();
    const op = head?.op ?? -1;
    return this.attempt(this.proofs, async () => {
      const witness = head && (head.witness ?? (await this.replay(op)));
      const newest = Math.max(...this.parts.sources().map(({ checkpointOp }) => checkpointOp));
      // After a failure, the replica with the newest checkpoint may be the one that cannot hold it.
      const opMin = Math.max(op + 1, this.proofs.failures === 0 ? newest : 0);
      const checkpoint = await this.fromCheckpoint(this.proofs, opMin, ({ link }) =>
        provenCheckpoint(this.parts.health.catalog, link, witness),
      );
      this.proofs.failures = 0;
      return checkpoint.op > op ? { ...checkpoint, witness, isRefused: false } : null;
    });
  }

  private async replay(op: number): Promise<Witness | null> {
    if (this.replayed?.op !== op) {
      this.options.log(
        "info",
        "replaying the latest backup, to check that the cluster continues it",
      );
      this.replayed = { op, witness: await replayedWitness(await this.parts.health.survey()) };
    }
    return this.replayed.witness;
  }

  /** Null if the backup was stopped, or if a gap has overtaken the base. The next one uses its packs. */
  private async addBase(opMin: number): Promise<Base | null> {
    const { folder, log, onProgress, baseBytesPerSecond: bytesPerSecond } = this.options;
    const { copy, health, onWritten } = this.parts;
    const catalog = await health.survey();
    if (!copy.isFlowing || this.parts.signal.aborted) return null;
    this.copying = new AbortController();
    const { signal } = this.copying;
    const base = await this.fromCheckpoint(this.tasks, opMin, (from) =>
      copyBase({ catalog, from, bytesPerSecond, signal, onWritten, onProgress }),
    ).catch((error: unknown) => {
      if (error instanceof CopyFailure && signal.aborted) return null;
      throw error;
    });
    if (base === null || !(await this.untilSaved(base.op))) return null;
    const checksum = await this.checksumAt(base.op);
    if (checksum === null) return null;
    if (!u128Equal(base.state.words, 0, checksum, 0)) {
      throw new CopyFailure(`the checkpoint at op ${base.op} does not belong to the backup's log`);
    }
    await storeBase(folder, catalog.identity, base);
    this.basesStored += 1;
    this.tasks.failures = 0;
    this.prunedMs = Number.NEGATIVE_INFINITY;
    await health.surveyAfresh();
    log("info", `the base at op ${base.op} is complete`);
    return base;
  }

  /** False if the backup was stopped first. */
  private async untilSaved(op: number): Promise<boolean> {
    const { copy, signal } = this.parts;
    this.awaitedOp = op;
    while (!signal.aborted && (copy.saved?.op ?? -1) < op)
      await this.options.folder.host.sleep(idleMs, signal);
    return !signal.aborted;
  }

  private async checksumAt(op: number): Promise<Uint32Array | null> {
    const { saved } = this.parts.copy;
    return saved?.op === op ? saved.checksum : checksumAt(await this.parts.health.survey(), op);
  }

  private async repair(): Promise<void> {
    const { health } = this.parts;
    const found = await health.surveyAfresh();
    if (found.lacksIdentity) await storeIdentity(found);
    if (!(await this.untilSaved(found.opKnown))) return;
    for (const { hole } of found.faults) if (hole !== undefined) await this.refill(hole);
    const { faults } = await health.surveyAfresh();
    if (!health.isCurrent || faults.some(({ base }) => base !== undefined)) {
      const base = await this.addBase(await this.reachCheckpoint());
      if (base === null) return;
      await this.mendBases(base);
    }
    await this.writeOff(found.faults);
  }

  private async refill(hole: Hole): Promise<boolean> {
    const { health, sources, onWritten } = this.parts;
    const ops = `ops ${hole.after + 1} to ${hole.last}`;
    const checksum = await this.checksumAt(hole.last);
    const able = sources().filter(({ commit }) => commit > hole.after);
    if (able.length === 0)
      throw new CopyFailure(`cannot copy ${ops}, because no replica that answers has them`);
    for (const from of able) {
      const bytes =
        checksum &&
        (await refill(health.catalog, from.link, hole, checksum).catch(naming(ops, from)));
      if (!bytes) continue;
      onWritten(bytes);
      this.options.log("info", `copied ${ops} again`);
      return true;
    }
    return false;
  }

  /**
   * An idle cluster makes no new checkpoint, so a log that has lost its start is extended back to the last one.
   * @returns The op after which the log is complete.
   */
  private async reachCheckpoint(): Promise<number> {
    const { copy, health, sources } = this.parts;
    const savedOp = copy.saved?.op ?? copy.op;
    const run = (await health.survey()).runs.at(-1);
    const start = run !== undefined && run.last.op >= savedOp ? run.start : savedOp;
    const after = Math.max(-1, ...sources().map(({ checkpointOp }) => checkpointOp));
    const isLacking = after !== -1 && after < start;
    return isLacking && (await this.refill({ after, last: start })) ? after : start;
  }

  private async mendBases(newer: Base): Promise<void> {
    const { health, signal } = this.parts;
    const { catalog } = health;
    for (const file of new Set(catalog.faults.flatMap(({ base }) => base ?? []))) {
      if (signal.aborted || !(await mendBase(catalog, file, newer))) continue;
      await health.removing(() => removeStored(catalog.folder, file.name));
      this.options.log("info", `the base at op ${file.op} is complete again`);
    }
  }

  private async writeOff(tried: readonly Fault[]): Promise<void> {
    const { health, signal } = this.parts;
    const catalog = await health.survey();
    if (!health.isCurrent || catalog.lacksIdentity || signal.aborted) return;
    const keys = new Set(tried.map(({ key }) => key));
    for (const { key, hole, base } of catalog.faults) {
      if (!keys.delete(key)) continue;
      await storeNote(catalog, "lost", key);
      const what = hole
        ? `ops ${hole.after + 1} to ${hole.last}`
        : base && `the base at op ${base.op}`;
      if (what === undefined) continue;
      const text = `the replicas no longer have ${what}; 'pacioli backup status' shows which moments remain restorable`;
      this.options.log("warn", text, "backup_loss");
    }
    await this.removeStaleNotes(await health.survey());
  }

  private async removeStaleNotes({ folder, staleNotes }: Catalog): Promise<void> {
    for (const name of staleNotes) await removeStored(folder, name);
  }

  /** It surveys only afterwards, because that takes long in a folder that needs joining most. */
  private async join(): Promise<void> {
    const { folder, follow, joinEveryMs, log } = this.options;
    const { health, signal } = this.parts;
    const pauseMs = joinPauseShare * joinEveryMs;
    const endMs = folder.host.monotonicMs() + pauseMs;
    const goesOn = (): boolean =>
      !signal.aborted && health.trouble === null && folder.host.monotonicMs() < endMs;
    const round = new JoinRound(health.catalog, goesOn);
    await round.removeParts(joinEveryMs);
    await round.join(joinEveryMs);
    const { joined, removed, obstacles } = round;
    if (joined > 0) log("info", `joined ${joined} files of the log`);
    if (removed > 0) log("info", `removed ${removed} files that were joined`);
    // The survey reports missing and damaged files, and a repair follows.
    const other = obstacles.find(({ damaged, isMissing }) => damaged === null && !isMissing);
    if (other !== undefined)
      log("warn", `cannot join some files of the log: ${other.message}`, "backup_join_failed");
    if (obstacles.some(({ isDiskFull }) => isDiskFull)) await this.removePartsNow();
    if (joined + removed + obstacles.length > 0 && !signal.aborted)
      await this.removeStaleNotes(await health.surveyAfresh());
    const digests = obstacles.flatMap(({ damaged }) => damaged ?? []);
    if (digests.length > 0) await health.onDamage(...digests);
    this.joinDueMs = follow ? folder.host.monotonicMs() + pauseMs : Number.POSITIVE_INFINITY;
  }

  /** On a full disk, room for the log matters more than a copy that may be running. */
  async removePartsNow(signal = this.parts.signal): Promise<void> {
    await new JoinRound(await this.parts.health.survey(), () => !signal.aborted).removeParts(0);
  }

  async prune(signal = this.parts.signal): Promise<void> {
    const { folder, keepMs, log } = this.options;
    const { health } = this.parts;
    this.prunedMs = folder.host.monotonicMs();
    if (keepMs !== null) {
      const count = await prune(
        await health.survey(),
        BigInt(keepMs) * nsPerMs,
        signal,
        health.removing,
      );
      if (count > 0) log("info", `removed ${count} files that are older than --keep`);
    }
    await this.removeStaleNotes(await health.survey());
  }
}

function naming(what: string, { link }: ReplicaReport): (error: unknown) => never {
  return (error) => {
    if (!(error instanceof CopyFailure)) throw error;
    throw new CopyFailure(`cannot copy ${what} from ${link.name}, because ${error.message}`);
  };
}
