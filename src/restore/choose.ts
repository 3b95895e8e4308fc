/**
 * Chooses among surviving data files and backups the one that reaches furthest (reach.ts).
 *
 * Invariants:
 * - The chosen source is proven to continue every other: by the hash chain where their logs meet, and otherwise by the
 *   other's last transfer and account (backup/last-rows.ts). Without a proof there is no restore.
 * - Damage costs no op unless the operator has accepted that.
 * - The order of the sources does not matter.
 */
import { realpathSync, statSync } from "node:fs";
import { BackupError } from "../backup/backup-error.ts";
import { readCatalog } from "../backup/catalog.ts";
import { identityDifference } from "../backup/identity.ts";
import type { OnProgress } from "../backup/plan.ts";
import { DataFileError } from "../core/data-file-error.ts";
import { UserError } from "../core/user-error.ts";
import { draftOf } from "../server/draft-file.ts";
import { BackupSource } from "./backup-source.ts";
import { FileSource } from "./file-source.ts";
import { type Coverage, coverageOf, reachOf, twoHistories } from "./reach.ts";

export type Source = FileSource | BackupSource;

export interface Reach {
  readonly source: Source;
  /** The last op that a restore from it keeps. */
  readonly op: number;
}

export interface Choice extends Reach, Coverage {
  /** All that were given, except files that never received anything. */
  readonly sources: readonly Source[];
  /** Why sources that reach as far were not taken, as clauses. */
  readonly passedOver: readonly string[];
}

interface ChooseOptions {
  readonly from: readonly string[];
  readonly backupId: string | undefined;
  /** Accept a damaged file. */
  readonly damaged: boolean;
  /** The restore ends at a given moment, and needs nothing after it. */
  readonly hasUntil: boolean;
  /** A temporary file goes next to this path. */
  readonly beside: string;
  readonly onProgress: OnProgress;
  /** Called before the choice, also if the sources contradict each other. */
  readonly onReaches: (reaches: readonly Reach[]) => void;
}

export function isFolder(path: string): boolean {
  try {
    return statSync(path).isDirectory();
  } catch {
    return false; // Opening it as a file reports why.
  }
}

/** The sources stay locked during `use`. @throws {UserError | DataFileError | BackupError} */
export async function withChoice<T>(
  options: ChooseOptions,
  use: (choice: Choice) => Promise<T>,
): Promise<T> {
  const sources: Source[] = [];
  try {
    for (const path of options.from) {
      if (!sources.some((source) => isSame(source.path, path)))
        sources.push(await open(path, options));
    }
    return await use(await choose(sources, options));
  } finally {
    for (const source of sources) if (source.kind === "file") source.close();
  }
}

export function isSame(a: string, b: string): boolean {
  try {
    return realpathSync(a) === realpathSync(b);
  } catch {
    return false; // Opening reports why.
  }
}

function isExpected(error: unknown): error is Error {
  return [UserError, BackupError, DataFileError].some((kind) => error instanceof kind);
}

async function open(path: string, { from, backupId, onProgress }: ChooseOptions): Promise<Source> {
  try {
    if (!isFolder(path)) return await FileSource.open(path);
    return await BackupSource.open(await readCatalog(path, { id: backupId }), onProgress);
  } catch (error) {
    if (from.length === 1 || !isExpected(error)) throw error;
    throw new UserError(
      `cannot tell how far '${path}' reaches; to restore without it, leave it out. The cause: ${error.message}`,
    );
  }
}

/** A file from `format` or `recover` that has received nothing, and does not know the history yet. */
function isUnused(source: Source): boolean {
  return source.kind === "file" && source.voter === null && source.opKnown + source.logView === 0;
}

async function choose(given: readonly Source[], options: ChooseOptions): Promise<Choice> {
  const sources = given.every(isUnused) ? given : given.filter((source) => !isUnused(source));
  let reaches = given.map((source) => ({ source, op: source.op }));
  try {
    checkIdentities(sources);
    for (const source of sources) if (source.kind === "backup") await source.markLog(sources);
    reaches = given.map((source) => ({ source, op: reachOf(source, sources) }));
  } finally {
    options.onReaches(reaches);
  }
  const ranked = reaches.filter(({ source }) => sources.includes(source)).sort(furthestFirst);
  const coverage = coverageOf(sources, sources[0]!.identity.replicaCount);
  const choice = { ...(await firstSound(ranked, options)), ...coverage, sources };
  if (!options.damaged) checkNothingLost(choice, sources);
  for (const other of ranked) await proveContinues(choice.source, other, options);
  if (!options.damaged && !options.hasUntil) checkBackupsReached(choice, sources);
  return choice;
}

function checkIdentities(sources: readonly Source[]): void {
  for (const a of sources) {
    for (const b of sources) {
      const difference = identityDifference(a.identity, b.identity);
      if (difference !== null) throw twoHistories(a, b, `the second ${difference}`);
    }
  }
}

/** Among equals, a whole backup comes first, because it is verified already. */
function furthestFirst(a: Reach, b: Reach): number {
  const rank = ({ source }: Reach): number =>
    (source.opKnown > source.op ? 2 : 0) + (source.kind === "file" ? 1 : 0);
  return b.op - a.op || rank(a) - rank(b) || (a.source.path < b.source.path ? -1 : 1);
}

async function firstSound(ranked: readonly Reach[], { damaged, onProgress }: ChooseOptions) {
  const furthest = ranked.filter(({ op }) => op === ranked[0]!.op);
  const passedOver: string[] = [];
  let lastResort: Reach | null = null;
  for (const reach of furthest) {
    const { source } = reach;
    if (source.kind === "file" && source.incompleteness !== null) {
      passedOver.push(source.incompleteness);
    } else if (source.kind === "file" && !(await source.hasIntactBlocks(onProgress))) {
      passedOver.push(
        `the checkpoint in '${source.path}' is damaged, and no replica could repair it`,
      );
      lastResort ??= reach;
    } else {
      return { ...reach, passedOver };
    }
  }
  if (damaged && lastResort !== null) return { ...lastResort, passedOver };
  const next = ranked[furthest.length];
  const remedy =
    next === undefined
      ? "use another replica's copy"
      : `leave that out to go back to op ${next.op}`;
  const orElse =
    lastResort === null ? "" : ", or see 'pacioli inspect integrity' and give --damaged";
  throw new UserError(`${passedOver.join("; ")}; ${remedy}${orElse}.`);
}

function checkNothingLost(choice: Choice, sources: readonly Source[]): void {
  if (choice.op >= choice.opKnown && choice.voters >= choice.votersNeeded) return;
  for (const source of sources) {
    if (source.kind !== "file" || !source.hasLostOp) continue;
    if (Math.max(source.op + 1, source.opKnown) <= choice.op) continue;
    throw new UserError(
      `'${source.path}' has lost op ${source.op + 1} of its log, and all later ops; use another copy, or give ` +
        `--damaged to restore the ops up to ${choice.op}.`,
    );
  }
}

/** A backup knows only of committed ops, so one that no source reaches is certainly a loss. */
function checkBackupsReached({ op, source: chosen }: Choice, sources: readonly Source[]): void {
  for (const source of sources) {
    if (source.kind !== "backup" || source.opKnown <= op) continue;
    const consent = chosen.kind === "file" ? "--damaged" : `only backups, and --until=${op}`;
    const cause = source.plan.catalog.problems[0] ?? "it has a gap there, and no base after it.";
    throw new UserError(
      `'${source.path}' shows that ops up to ${source.opKnown} were committed, but no source can restore ` +
        `them; to go back to op ${op}, give ${consent}. The cause: ${cause}`,
    );
  }
}

async function proveContinues(
  chosen: Source,
  { source, op }: Reach,
  options: ChooseOptions,
): Promise<void> {
  const [ours, theirs] = [chosen.marks.get(op), source.marks.get(op)];
  if (ours !== undefined && ours.checksum === theirs?.checksum) return;
  // The other log ends before the chosen checkpoint, which has decided the fate of its uncommitted ops.
  const verdict = await holdsRowsOf(chosen, source, options);
  if (verdict === true) return;
  if (verdict === false) {
    throw twoHistories(
      chosen,
      source,
      "the first lacks the last transfer or account of the second",
    );
  }
  throw new UserError(
    `cannot tell whether '${chosen.path}' continues '${source.path}'; if you know that it does, leave out the ` +
      `second. The cause: ${verdict.replace(/\.$/, "")}.`,
  );
}

/** A string says why that is unknown. */
async function holdsRowsOf(chosen: Source, other: Source, { beside, onProgress }: ChooseOptions) {
  if (other.kind === "file" && !(await other.hasIntactBlocks(onProgress))) {
    return other.incompleteness ?? "the second has a damaged checkpoint";
  }
  try {
    return await chosen.holds(await other.lastRows(draftOf(beside), onProgress));
  } catch (error) {
    if (!isExpected(error)) throw error;
    return error.message;
  }
}
