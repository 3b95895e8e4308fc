/**
 * Chooses among surviving data files and backups the one that reaches furthest. A file reaches as far as the journals
 * of all files continue its checkpoint (reach.ts).
 *
 * Invariants:
 * - The chosen source is proven to continue every other: by the hash chain where their logs meet, and otherwise by the
 *   other's last transfer and account (backup/last-rows.ts). Without a proof there is no restore.
 * - Damage costs no op unless the operator has accepted that.
 * - The order of the sources does not matter.
 */
import { realpathSync, statSync } from "node:fs";
import { BackupError } from "../../backup/backup-error.ts";
import { readCatalog } from "../../backup/catalog.ts";
import { identityDifference } from "../../backup/identity.ts";
import type { OnProgress } from "../../backup/plan.ts";
import { DataFileError } from "../../core/data-file-error.ts";
import { UserError } from "../../core/user-error.ts";
import { draftOf } from "../../server/draft-file.ts";
import type { Link } from "../../server/known-log.ts";
import { BackupSource } from "./backup-source.ts";
import { FileSource } from "./file-source.ts";
import {
  agreedLog,
  type Coverage,
  coverageOf,
  joinedLog,
  type Prepare,
  twoHistories,
} from "./reach.ts";

export type Source = FileSource | BackupSource;

export interface Reach {
  readonly source: Source;
  /** The last op that a restore from it keeps. */
  readonly op: number;
  /** The last op that it keeps without a prepare from another file. */
  readonly opOwn: number;
  /** The ops after a file's checkpoint. Empty for a backup. */
  readonly log: readonly Prepare<FileSource>[];
  /** The ops after `opOwn` are certainly not those of this source. */
  readonly isOverruled: boolean;
}

export interface Choice extends Reach, Coverage {
  /** All that were given, except files that never received anything. */
  readonly sources: readonly Source[];
  /** Why sources that reach as far were not taken, as clauses. */
  readonly passedOver: readonly string[];
  /** Its checkpoint has damaged blocks, which the operator has accepted. */
  readonly isDamaged: boolean;
  /** Intact prepares continue the log from `op` up to here, but a later view may have discarded them. */
  readonly opDoubted: number;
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

export function filesAmong(sources: readonly Source[]): FileSource[] {
  return sources.filter((source) => source.kind === "file");
}

async function choose(given: readonly Source[], options: ChooseOptions): Promise<Choice> {
  const sources = given.every(isUnused) ? given : given.filter((source) => !isUnused(source));
  let reaches = given.map((source) => reachesOf([source])[0]!);
  try {
    checkIdentities(sources);
    const files = filesAmong(sources);
    for (const file of files) file.markLog(files);
    for (const source of sources) if (source.kind === "backup") await source.markLog(sources);
    const joined = reachesOf(sources);
    reaches = reaches.map((alone) => joined[sources.indexOf(alone.source)] ?? alone);
  } finally {
    options.onReaches(reaches);
  }
  const ranked = reaches.filter(({ source }) => sources.includes(source)).sort(furthestFirst);
  const coverage = coverageOf(sources, sources[0]!.identity.replicaCount);
  const sound = await firstSound(ranked, options);
  const opDoubted = lastDoubted(sound, sources, coverage.opKnown);
  const choice = { ...sound, ...coverage, sources, opDoubted };
  if (!options.damaged) checkNothingLost(choice, sources);
  for (const other of ranked) await proveContinues(choice, other, options);
  if (!options.damaged && !options.hasUntil) checkBackupsReached(choice, sources);
  return choice;
}

/** In the order of the sources. @throws {UserError} if they contradict each other. */
export function reachesOf(sources: readonly Source[]): Reach[] {
  const agreed = agreedLog(sources);
  const { opKnown } = coverageOf(sources, sources[0]!.identity.replicaCount);
  return sources.map((source) => {
    if (source.kind === "backup") {
      return { source, op: source.op, opOwn: source.op, log: [], isOverruled: false };
    }
    const log = joinedLog(source, filesAmong(sources), agreed);
    const op = source.checkpointOp + log.length;
    const opOwn = (log.find(({ holder }) => holder !== source)?.op ?? op + 1) - 1;
    const isOverruled = opOwn < source.op && (agreed.has(opOwn + 1) || opOwn >= opKnown);
    return { source, op, opOwn, log, isOverruled };
  });
}

function linkAt({ source, log }: Reach, op: number): Link | undefined {
  return log.find((prepare) => prepare.op === op) ?? source.marks.get(op);
}

function lastDoubted(reach: Reach, sources: readonly Source[], opKnown: number): number {
  const files = filesAmong(sources);
  const follows = ({ checksum }: Link): Link | undefined =>
    files.flatMap((file) =>
      file.links.filter((link) => link.parent === checksum && file.hasPrepare(link)),
    )[0];
  if (reach.source.kind === "backup" || agreedLog(sources).has(reach.op + 1)) return reach.op;
  let last = linkAt(reach, reach.op)!;
  for (let next = follows(last); next !== undefined && next.op <= opKnown; next = follows(last)) {
    last = next;
  }
  return last.op;
}

function checkIdentities(sources: readonly Source[]): void {
  for (const a of sources) {
    for (const b of sources) {
      const difference = identityDifference(a.identity, b.identity);
      if (difference !== null) throw twoHistories(a, b, `the second ${difference}`);
    }
  }
}

/** Among equals, a source that needs no other comes first, and a whole backup before a file: it is verified already. */
function furthestFirst(a: Reach, b: Reach): number {
  const rank = ({ source }: Reach): number =>
    (source.opKnown > source.op ? 2 : 0) + (source.kind === "file" ? 1 : 0);
  return (
    b.op - a.op ||
    b.opOwn - a.opOwn ||
    rank(a) - rank(b) ||
    (a.source.path < b.source.path ? -1 : 1)
  );
}

async function firstSound(ranked: readonly Reach[], { damaged, onProgress }: ChooseOptions) {
  const passedOver: string[] = [];
  let lastResort: Reach | null = null;
  // Sound, but a restore from them would end all sessions.
  const lacking: Reach[] = [];
  let furthest = ranked[0]!.op;
  for (const reach of ranked) {
    const { source, op } = reach;
    if (op < furthest && (!damaged || lastResort !== null || lacking.length > 0)) break;
    furthest = op;
    if (source.kind === "file" && source.incompleteness !== null) {
      passedOver.push(source.incompleteness);
    } else if (source.kind === "file" && !(await source.hasIntactBlocks(onProgress))) {
      passedOver.push(
        `the checkpoint in '${source.path}' is damaged, and no replica could repair it`,
      );
      lastResort ??= reach;
    } else if (source.kind === "file" && (await source.lacksReplies(reach.log))) {
      lacking.push(reach);
    } else {
      const reasons = lacking.map(
        (one) => `'${one.source.path}' lacks a reply that a client may ask for again`,
      );
      return { ...reach, passedOver: [...passedOver, ...reasons], isDamaged: false };
    }
  }
  if (lacking.length > 0) return { ...lacking[0]!, passedOver, isDamaged: false };
  if (damaged && lastResort !== null) return { ...lastResort, passedOver, isDamaged: true };
  const rest = ranked.filter(({ op }) => op < furthest).map(({ source }) => source);
  const next = ranked.find(
    ({ source }) =>
      rest.includes(source) && (source.kind === "backup" || source.incompleteness === null),
  );
  let remedy = "use another replica's copy";
  if (next !== undefined && lastResort === null) {
    remedy = `add another replica's file, or give --damaged to go back to op ${next.op}`;
  } else if (next !== undefined) {
    remedy = `leave that out to go back to op ${reachesOf(rest)[rest.indexOf(next.source)]!.op}`;
  }
  const orElse =
    lastResort === null ? "" : ", or see 'pacioli inspect integrity' and give --damaged";
  throw new UserError(`${passedOver.join("; ")}; ${remedy}${orElse}.`);
}

function checkNothingLost(choice: Choice, sources: readonly Source[]): void {
  if (choice.op >= choice.opKnown && choice.voters >= choice.votersNeeded) return;
  for (const file of filesAmong(sources)) {
    const lost = file.lostOpAfter(choice.op);
    if (lost === null) continue;
    throw new UserError(
      `'${file.path}' has lost op ${lost} of its log, and all later ops, if it had them; add another copy with ` +
        `--from, or if there is none, give --damaged to restore the ops up to ${choice.op}.`,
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

async function proveContinues(choice: Choice, other: Reach, options: ChooseOptions): Promise<void> {
  const [chosen, { source }] = [choice.source, other];
  const op = Math.min(other.opOwn, choice.op);
  const [ours, theirs] = [linkAt(choice, op), linkAt(other, op)];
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
