/**
 * What a backup folder holds, and which moments it can restore. This takes the names and sizes of all files, the
 * content of the bases, and the content of files that a note calls damaged. The scrubber, `verify` and `restore` read
 * the rest. Exit codes, `backup status`, `/readyz` and the metrics all come from `troubleOf` and `restorableTime`.
 *
 * Invariants:
 * - A range begins at a base whose packs are all there, and has every op up to its last.
 * - Files of another backup in the same folder are never part of a range.
 * - A missing or damaged file is a problem until it is replaced, or until the backup has written it off as lost.
 */
import { join } from "node:path";
import { BackupError, damagedFile, replaceAdvice } from "./backup-error.ts";
import { identityOfBase, readBase } from "./bases.ts";
import { chooseBackup } from "./choose-backup.ts";
import type { Folder } from "./host.ts";
import { type Backup, type Identity, identityDifference } from "./identity.ts";
import {
  backupIdOf,
  covers,
  identityName,
  type Moment,
  noBackupId,
  noteName,
  notesName,
  packName,
  parseMomentName,
  parseNoteName,
  parsePackName,
  parseSegmentName,
  type SegmentName,
  type Stored,
  type StoredMoment,
  segmentOrder,
} from "./names.ts";
import { packSize } from "./packs.ts";
import { type Hole, holesOf, type Run, runsOf } from "./runs.ts";
import { isDamaged, listStored, sha256, statStored } from "./stored-files.ts";
import { folderAt } from "./system-host.ts";

export interface Range {
  readonly first: Moment;
  /** Its time is that of the run's end, if it has one. */
  readonly last: Moment;
  readonly run: Run;
}

/** Something that is missing or damaged. */
export interface Fault {
  /** A digest that is the same in every copy of the folder. */
  readonly key: string;
  readonly text: string;
  readonly hole?: Hole;
  /** The base that it makes unusable. */
  readonly base?: StoredMoment;
}

export interface Catalog extends Backup {
  /** All files of each kind, oldest first, including unusable ones. */
  readonly bases: readonly StoredMoment[];
  readonly segments: readonly SegmentName[];
  readonly ends: readonly StoredMoment[];
  readonly heads: readonly StoredMoment[];
  /** The size of each pack, by digest. */
  readonly packs: ReadonlyMap<string, number>;
  /** The packs that a base names. Null if a base cannot be read, so that they are unknown. */
  readonly packsInUse: ReadonlySet<string> | null;
  /** The digests of the files that are known to differ from them. */
  readonly damaged: ReadonlySet<string>;
  readonly runs: readonly Run[];
  readonly ranges: readonly Range[];
  /** The highest op that a base, segment or end names; −1 if there is none. */
  readonly opKnown: number;
  /** Those that are not written off, and their distinct sentences. */
  readonly faults: readonly Fault[];
  readonly problems: readonly string[];
  /** The sentences of those that are written off. */
  readonly losses: readonly string[];
  /** The names of notes about files that are sound again, or no longer needed. */
  readonly staleNotes: readonly string[];
  readonly lacksIdentity: boolean;
  /** The other backups in this folder. */
  readonly otherIds: readonly string[];
  readonly sizeBytes: number;
}

const listingsMax = 3;

interface CatalogOptions {
  /** Which of several backups in the folder. Default: the newest. */
  readonly id?: string | undefined;
  /** From a running backup: its identity, and the damage that it has seen and need not read again. */
  readonly identity?: Identity;
  readonly damaged?: ReadonlySet<string>;
}

/** @throws {BackupError} */
export async function readCatalog(
  place: string | Folder,
  options: CatalogOptions = {},
): Promise<Catalog> {
  const folder = typeof place === "string" ? folderAt(place) : place;
  const { listing, survey, segments } = await measureBackup(folder, options);
  const { identity, bases, ends, packFiles } = listing;
  const whole = segments.filter((segment) => survey.isSound(segment, segment.size));
  const usable = await survey.usableBases(bases);
  await survey.spareOthers(listing.otherBases);
  const runs = runsOf(whole, usable, ends, folder.host.nowNs());
  // The log before the first base is what an interrupted pruning leaves.
  survey.addHoles(holesOf(runs, ends).filter(({ last }) => last > (bases[0]?.op ?? 0)));
  if (listing.lacksIdentity) survey.addFile(identityName, "is missing or damaged");
  const { sizes, packsInUse, damaged } = survey;
  return {
    ...{ folder, identity, bases, segments, ends, packsInUse, damaged, runs },
    heads: listing.heads,
    lacksIdentity: listing.lacksIdentity,
    otherIds: listing.otherIds,
    packs: new Map(packFiles.map(({ name, digest }) => [digest, sizes.get(name) ?? -1])),
    ranges: runs.flatMap((run) => {
      const [first] = run.bases;
      return first === undefined ? [] : [{ first, last: run.end ?? run.last, run }];
    }),
    opKnown: [...bases, ...segments, ...ends].reduce((max, { op }) => Math.max(max, op), -1),
    ...survey.verdict(),
    sizeBytes: [...sizes.values()].reduce((sum, size) => sum + size, 0),
  };
}

/** The latest time that can be restored, or null. */
export function restorableTime({ ranges }: Catalog): bigint | null {
  return ranges.at(-1)?.last.time ?? null;
}

/** Whether the last op that the folder knows of can be restored, and `op` too. */
export function reachesEnd({ ranges, opKnown }: Catalog, op = 0): boolean {
  return (ranges.at(-1)?.last.op ?? -1) >= Math.max(opKnown, op);
}

export const noBaseText = "the log has no base yet";

/** Null for a healthy backup. Otherwise why it is not. */
export function troubleOf(catalog: Catalog): string | null {
  return catalog.problems[0] ?? (reachesEnd(catalog) ? null : noBaseText);
}

/** A segment that is gone since the listing is no loss if it was joined. Only a new listing may show that. */
async function measureBackup(folder: Folder, options: CatalogOptions) {
  for (let listings = 1; ; listings += 1) {
    const listing = await listBackup(folder, options);
    const survey = new Survey({ folder, identity: listing.identity }, new Set(listing.notes));
    await survey.measure([...listing.packFiles, ...listing.segments], options.damaged);
    let furthest: SegmentName | null = null;
    const isThere = ({ name }: Stored): boolean => survey.sizes.has(name);
    const segments = listing.segments.filter((segment) => {
      if (furthest !== null && covers(furthest, segment)) return isThere(segment);
      furthest = segment;
      return true;
    });
    if (listings === listingsMax || segments.every(isThere)) return { listing, survey, segments };
  }
}

async function listBackup(folder: Folder, { id, identity }: CatalogOptions) {
  const parsed = <T>(names: string[], parse: (name: string) => T | null) =>
    names.map(parse).filter((file) => file !== null);
  // In this order, a backup that is running meanwhile adds only files that nothing listed refers to.
  const bases = parsed(await listStored(folder, "bases", 1), parseMomentName);
  const ends = parsed(await listStored(folder, "ends", 1), parseMomentName);
  const packFiles = parsed(await listStored(folder, "blocks", 2), parsePackName);
  const segments = parsed(await listStored(folder, "log", 2), parseSegmentName);
  const notes = await listStored(folder, notesName, 1);
  const chosen = await chooseBackup(folder, bases, [...ends, ...segments], identity ?? id);
  const isOwn = (file: Stored): boolean => backupIdOf(file) === chosen.identity.backupId;
  return {
    ...chosen,
    packFiles,
    bases: bases.filter(isOwn),
    otherBases: bases.filter((file) => !isOwn(file)),
    ends: ends.filter(isOwn),
    segments: segments.filter(isOwn).sort(segmentOrder),
    heads: parsed(notes, parseMomentName).filter(isOwn),
    notes: parsed(notes, parseNoteName)
      .filter(isOwn)
      .map(({ name }) => name),
  };
}

/** Collects the faults of one listing. */
class Survey {
  /** By name. A file that is gone has none. */
  readonly sizes = new Map<string, number>();
  readonly damaged = new Set<string>();
  packsInUse: Set<string> | null = new Set();
  private readonly faults: Fault[] = [];

  constructor(
    private readonly backup: Backup,
    private readonly notes: ReadonlySet<string>,
  ) {}

  /** A note only raises a suspicion: the file may have been replaced since, or this may be an intact copy. */
  async measure(files: readonly Stored[], known: ReadonlySet<string> | undefined): Promise<void> {
    const { folder, identity } = this.backup;
    for (const [index, file] of files.entries()) {
      if (index % 256 === 255) await folder.host.sleep(0);
      const status = statStored(folder, file.name);
      if (status === null) continue;
      this.sizes.set(file.name, status.size);
      const isSuspect =
        this.notes.size > 0 && this.notes.has(noteName(identity.backupId, "damaged", file.digest));
      if (known?.has(file.digest) || (isSuspect && (await isDamaged(folder, file)))) {
        this.damaged.add(file.digest);
      }
    }
  }

  isSound({ name, digest }: Stored, size: number, of: Pick<Fault, "base"> = {}): boolean {
    const found = this.sizes.get(name);
    if (found === size && !this.damaged.has(digest)) return true;
    const what = found === size ? "does not match its digest" : "has the wrong size";
    this.addFile(name, found === undefined ? "is missing" : what, of);
    return false;
  }

  async usableBases(bases: readonly StoredMoment[]): Promise<StoredMoment[]> {
    const { folder, identity } = this.backup;
    const usable: StoredMoment[] = [];
    for (const base of bases) {
      const before = this.faults.length;
      try {
        for (const { digest, blocks } of (await readBase(folder, identity, base)).packs) {
          this.isSound({ name: packName(digest), digest }, packSize(blocks), { base });
          this.packsInUse?.add(digest);
        }
      } catch (error) {
        if (!(error instanceof BackupError) || error.isForbidden) throw error;
        if (identity.backupId === noBackupId) await this.refuseMixture(base);
        this.add(base.name, error.message, { base });
        this.packsInUse = null;
      }
      if (this.faults.length === before) usable.push(base);
    }
    return usable;
  }

  /** Without ids, one history's base and the other's log can fit together, and would restore the discarded ledger. */
  private async refuseMixture(base: StoredMoment): Promise<void> {
    const { folder, identity } = this.backup;
    const other = await identityOfBase(folder, base);
    if (other === null || identityDifference(identity, other) === null) return;
    throw new BackupError(
      `'${folder.path}' mixes two backups of version 0.1.0, whose names do not tell them apart; use another ` +
        `copy, or move away the files in bases/, ends/ and log/ that are older than ${identityName}.`,
    );
  }

  /** Packs are named by their content alone, so the backups in a folder share them. */
  async spareOthers(bases: readonly StoredMoment[]): Promise<void> {
    const { folder } = this.backup;
    for (const file of bases) {
      const identity = await identityOfBase(folder, file);
      const base = identity && (await readBase(folder, identity, file).catch(() => null));
      if (base === null) this.packsInUse = null;
      for (const { digest } of base?.packs ?? []) this.packsInUse?.add(digest);
    }
  }

  addHoles(holes: readonly Hole[]): void {
    for (const hole of holes) {
      const ops = `ops ${hole.after + 1} to ${hole.last}`;
      const text = `the log in '${this.backup.folder.path}' lacks ${ops}${replaceAdvice}`;
      this.add(ops, text, { hole });
    }
  }

  addFile(name: string, what: string, of: Pick<Fault, "base"> = {}): void {
    const path = join(this.backup.folder.path, name);
    this.add(name, damagedFile(path, what).message, of);
  }

  private add(subject: string, text: string, more: Pick<Fault, "base" | "hole">): void {
    // One note writes a base off, however many of its packs are lost.
    const key = more.base?.digest ?? sha256(Buffer.from(subject)).toString("hex");
    this.faults.push({ key, text, ...more });
  }

  verdict(): Pick<Catalog, "faults" | "problems" | "losses" | "staleNotes"> {
    const { backupId } = this.backup.identity;
    const noteOf = ({ key }: Fault): string => noteName(backupId, "lost", key);
    const texts = (some: Fault[]): string[] => [...new Set(some.map(({ text }) => text))];
    const faults = this.faults.filter((fault) => !this.notes.has(noteOf(fault)));
    const valid = new Set(this.faults.map(noteOf));
    for (const digest of this.damaged) valid.add(noteName(backupId, "damaged", digest));
    return {
      faults,
      problems: texts(faults),
      losses: texts(this.faults.filter((fault) => this.notes.has(noteOf(fault)))),
      staleNotes: [...this.notes].filter((name) => !valid.has(name)),
    };
  }
}
