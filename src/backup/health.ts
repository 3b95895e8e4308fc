/**
 * A running backup's knowledge of its own folder. It trusts the files, not its memory of having written them: it reads
 * the catalog again and again, and scrubs the content at a bounded rate.
 *
 * Invariant: `restorable` is what the last survey found, or the end of a log that has continued it without a gap.
 */
import { dirname } from "node:path";
import { BackupError, withoutReplaceAdvice } from "./backup-error.ts";
import { readBase } from "./bases.ts";
import {
  type Catalog,
  noBaseText,
  reachesEnd,
  readCatalog,
  restorableTime,
  troubleOf,
} from "./catalog.ts";
import type { LogCopy } from "./copy-log.ts";
import { packName, type Stored, type StoredMoment } from "./names.ts";
import { storeNote } from "./notes.ts";
import type { RecorderOptions } from "./recorder-options.ts";
import { isDamaged, statStored, syncFolder, writing } from "./stored-files.ts";
import { Turns } from "./turns.ts";

/** The pause between two surveys is `--interval` within these limits, or so many times as long as a survey takes. */
const surveyMsMin = 500;
const surveyMsMax = 5000;
const surveyPauseFactor = 20;
/** The scrubber rests for so many of those pauses after a pass. */
const passPauseFactor = 6;
/** What opening a file counts as, so that a rate in bytes also limits the seeks. */
const fileCostBytes = 64 * 1024;
/** A single run scrubs for at least the equivalent of this time. */
const singleScrubSecondsMin = 60;
const loggedProblemsMax = 10;

export class Health {
  /** Since the process started. */
  problemsFound = 0;
  private readonly turns = new Turns();
  private hasRemoved = false;
  private wasDamaged = false;
  private readonly damaged: Set<string>;
  private reported: ReadonlySet<string> = new Set();
  private surveyed = { reachesEnd: false, gaps: 0, end: null as StoredMoment | null };

  constructor(
    public catalog: Catalog,
    private readonly copy: LogCopy,
    private readonly options: RecorderOptions,
    private readonly signal: AbortSignal,
  ) {
    this.damaged = new Set(catalog.damaged);
  }

  /** The folder restores everything that the log has saved. */
  get isCurrent(): boolean {
    return this.surveyed.reachesEnd && this.surveyed.gaps === this.copy.gaps;
  }

  /** Nanoseconds; 0: nothing is restorable. */
  get restorable(): bigint {
    const { end } = this.copy;
    if (this.isCurrent && end !== null && end !== this.surveyed.end) return end.time;
    return restorableTime(this.catalog) ?? 0n;
  }

  get trouble(): string | null {
    return troubleOf(this.catalog) ?? (this.isCurrent ? null : noBaseText);
  }

  /** @throws {BackupError} */
  survey(): Promise<Catalog> {
    return this.turns.take(async () => {
      const { folder, identity } = this.catalog;
      const { saved, gaps, end } = this.copy;
      const catalog = await readCatalog(folder, { identity, damaged: this.damaged });
      for (const digest of catalog.damaged) this.damaged.add(digest);
      await syncAdded(this.catalog, catalog);
      if (!this.hasRemoved) this.missBases(catalog);
      this.hasRemoved = false;
      this.catalog = catalog;
      this.surveyed = { reachesEnd: saved !== null && reachesEnd(catalog, saved.op), gaps, end };
      const fresh = catalog.problems.filter((problem) => !this.reported.has(problem));
      this.reported = new Set(catalog.problems);
      this.problemsFound += fresh.length;
      this.wasDamaged ||= fresh.length > 0;
      for (const problem of fresh.slice(0, loggedProblemsMax))
        this.options.log(
          "error",
          `${withoutReplaceAdvice(problem)}; trying to repair it`,
          "backup_damaged",
        );
      return catalog;
    });
  }

  /** Called between tasks, so that the line follows those of the repair. */
  logRecovery(): void {
    if (!this.wasDamaged || this.trouble !== null) return;
    this.wasDamaged = false;
    const but =
      this.catalog.losses.length === 0
        ? ""
        : ", apart from the losses that 'pacioli backup status' lists";
    this.options.log("info", `the backup is healthy again${but}`);
  }

  /** For the backup's own removals, so that no survey sees half of one, or takes it for a loss. */
  readonly removing = <T>(remove: () => Promise<T>): Promise<T> =>
    this.turns.take(() => {
      this.hasRemoved = true;
      return remove();
    });

  /** No file refers to a base, so only a comparison shows that one is gone. */
  private missBases({ bases }: Catalog): void {
    const left = new Set(bases.map(({ op }) => op));
    const gone = this.catalog.bases.filter(({ op }) => !left.has(op));
    if (gone.length === 0) return;
    this.problemsFound += gone.length;
    const text = `something else has removed the base at op ${gone[0]!.op}; 'pacioli backup status' shows which moments remain restorable`;
    this.options.log("warn", text, "backup_loss");
  }

  /** After files were written, which may have replaced damaged ones. Those that remain still have their notes. */
  async surveyAfresh(): Promise<Catalog> {
    await this.turns.take(async () => {
      for (const digest of this.catalog.damaged) await this.note(digest);
      for (const digest of this.catalog.damaged) this.damaged.delete(digest);
    });
    return this.survey();
  }

  async onDamage(...digests: string[]): Promise<void> {
    for (const digest of digests) {
      this.damaged.add(digest);
      await this.note(digest);
    }
    await this.survey();
  }

  private note(digest: string): Promise<void> {
    return storeNote(this.catalog, "damaged", digest);
  }

  private get pauseMs(): number {
    return Math.min(Math.max(this.options.intervalMs, surveyMsMin), surveyMsMax);
  }

  async keepSurveying(): Promise<void> {
    const { host } = this.catalog.folder;
    for (let tookMs = 0; ;) {
      await host.sleep(Math.max(this.pauseMs, surveyPauseFactor * tookMs), this.signal);
      if (this.signal.aborted) return;
      const startMs = host.monotonicMs();
      await this.survey();
      tookMs = host.monotonicMs() - startMs;
    }
  }

  async keepScrubbing(): Promise<void> {
    const { host } = this.catalog.folder;
    const { signal } = this;
    while (!signal.aborted) {
      await this.scrub(async (bytes) => {
        await host.sleep((1000 * bytes) / this.options.scrubBytesPerSecond, signal);
        return true;
      });
      await host.sleep(passPauseFactor * this.pauseMs, signal);
    }
  }

  /** A single run reads, without pauses, what a following backup would have read since the run before. */
  scrubOnce(): Promise<void> {
    const { folder, ends } = this.catalog;
    const seconds = Number(folder.host.nowNs() - (ends.at(-1)?.time ?? 0n)) / 1e9;
    let left = this.options.scrubBytesPerSecond * Math.max(seconds, singleScrubSecondsMin);
    return this.scrub(async (bytes) => {
      left -= bytes;
      return left > 0;
    });
  }

  /** @param spend - Resolves with whether another file may follow. */
  private async scrub(spend: (bytes: number) => Promise<boolean>): Promise<void> {
    for (const file of await scrubOrder(this.catalog)) {
      if (!(await spend(fileCostBytes)) || this.signal.aborted) return;
      if (await isDamaged(this.catalog.folder, file, spend)) {
        if (!this.damaged.has(file.digest)) await this.onDamage(file.digest);
      } else this.damaged.delete(file.digest);
    }
  }
}

/** A survey may list a file between its rename and the sync of its folder, and must not report it before that. */
async function syncAdded(before: Catalog, now: Catalog): Promise<void> {
  const { folder } = now;
  const known = new Set(soundNames(before));
  const added = soundNames(now).filter((name) => !known.has(name));
  for (const name of new Set(added.map(dirname))) {
    if (statStored(folder, name) !== null)
      await writing(folder.path, () => syncFolder(folder, name));
  }
}

function soundNames({ runs, ends, packs, damaged }: Catalog): string[] {
  const files = [...ends, ...runs.flatMap(({ bases, segments }) => [...bases, ...segments])];
  const digests = [...packs.keys()].filter((digest) => !damaged.has(digest));
  return [...files.map(({ name }) => name), ...digests.map(packName)];
}

/** First what the latest moment needs. Both lists start anywhere, so that short runs do not all read the same files. */
async function scrubOrder({
  folder,
  identity,
  ranges,
  packs,
  segments,
}: Catalog): Promise<Stored[]> {
  const latest = ranges.at(-1)?.run.bases.at(-1);
  const needed = new Set(
    segments.filter(({ op }) => op > (latest?.op ?? 0)).map(({ digest }) => digest),
  );
  try {
    const base = latest && (await readBase(folder, identity, latest));
    for (const { digest } of base?.packs ?? []) needed.add(digest);
  } catch (error) {
    // The next survey reports it.
    if (!(error instanceof BackupError)) throw error;
  }
  const files = [
    ...[...packs.keys()].map((digest) => ({ name: packName(digest), digest })),
    ...segments,
  ];
  return [true, false].flatMap((isNeeded) => {
    const some = files.filter(({ digest }) => needed.has(digest) === isNeeded);
    const first = folder.host.randomWords(1)[0]! % Math.max(some.length, 1);
    return [...some.slice(first), ...some.slice(0, first)];
  });
}
