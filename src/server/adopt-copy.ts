/**
 * Converts a copy of any replica's data file into the file of a given replica (another or the same one). Every file of
 * the cluster must be made this way from the same copy:
 *
 *   open superblock and journal as at a start ▶ find the end of the log ▶ clear what follows ▶ rewrite the superblock
 *
 * The replicas of such a cluster are identical except for their index and file id. The first primary finds its own log
 * on all the others, and no replica lacks anything that another has promised.
 *
 * For the same reason, no peer can supply what the copy lacks. A stopped replica may have a gap in its journal, which
 * its peers would have filled. If all files had that gap, the cluster would wait forever. So the log ends before the
 * first gap. It ends earlier still if the ops below the gap may have been discarded (known-log.ts).
 *
 * The files start a new history (wal/history.ts). Its id is random if one run creates them all. Otherwise it is a hash
 * of the log, so that separate runs agree on it. Their view jumps far ahead: an old primary's prepares then count as
 * outdated, and old clients accept their eviction.
 *
 * The copy is a draft. A draft left by a crash is removed, so the order of the writes does not matter here.
 */
import { createHash } from "node:crypto";
import { highestLevel, layViewOver } from "../consensus/log/recovered-log.ts";
import { formatLevel, levelOfBooks } from "../core/format-level.ts";
import {
  headerSize,
  headerWords,
  replicasMax,
  restoredViewMin,
  viewHeadersMax,
  viewsMissedMax,
} from "../core/limits.ts";
import { u64WriteNumber } from "../core/u128.ts";
import type { FileHandle, FileIo } from "../io/io.ts";
import { editionMask } from "../protocol/feed.ts";
import { DataFileLayout, headersPerSector } from "../wal/data-file.ts";
import { copyHeader, headerView, writeReservedHeader } from "../wal/headers.ts";
import { historyFileVersion, historyLayout, writeHistory } from "../wal/history.ts";
import { Journal } from "../wal/journal.ts";
import type { Recovery } from "../wal/journal-recovery.ts";
import { applyRecovery } from "../wal/journal-restore.ts";
import { writeRetirement } from "../wal/retirement.ts";
import { Decision } from "../wal/slot-state.ts";
import { Superblock } from "../wal/superblock.ts";
import { superblockLayout } from "../wal/superblock-layout.ts";
import { knownLog } from "./known-log.ts";

const word = superblockLayout.word;

/** So many that two restores rarely get the same one, and so few that all are within `viewsLostMax` of each other. */
const viewBands = 448;

interface CopyPlace {
  readonly io: FileIo;
  /** The copy. This process holds its lock. */
  readonly file: FileHandle;
  /** This program's release. */
  readonly release: number;
}

/** The copy comes from a replica that was complete. */
export interface AdoptOptions {
  /** Index of the replica that the file is for. */
  readonly replica: number;
  /** See `drawFileId`. */
  readonly fileId: Uint32Array;
  /** All earlier sessions end, as they must if the file lacks their stored replies. */
  readonly endsSessions?: boolean;
  /** Another adoption follows, and begins the new history. */
  readonly keepsHistory?: boolean;
  /** Random words that set this restore apart from every other. Absent if other runs create the other files. */
  readonly nonce?: Uint32Array | undefined;
  /** Later ops are dropped. They must not be committed. */
  readonly opMax?: number;
}

type CopyOptions = AdoptOptions & CopyPlace;

/** The log of the restored file. */
export interface AdoptedLog {
  /** Its last op. */
  readonly op: number;
  /** The highest op that the copy knows of. Higher than `op` if the log has a gap. */
  readonly opKnown: number;
  /** Damage ends the log, and may have taken an acknowledged op. */
  readonly damaged: boolean;
}

/**
 * @param onDone - Called when the whole file is durable, or with a one-sentence error and no log. Never called
 *   synchronously.
 */
export function adoptCopy(
  options: CopyOptions,
  onDone: (error: string | null, log: AdoptedLog | null) => void,
): void {
  const fail = (text: string): void => onDone(text, null);
  openCopy(options, fail, (copy) => {
    new Adoption(options, copy.superblock, fail).start(copy, (log) => onDone(null, log));
  });
}

export interface OpenCopy {
  readonly superblock: Superblock;
  readonly layout: DataFileLayout;
  readonly journal: Journal;
  readonly recovery: Recovery;
  readonly log: AdoptedLog;
}

/** Opens superblock and journal as a start does, which may write to both, and finds the end of the log. */
export function openCopy(
  { io, file, release }: CopyPlace,
  onFatal: (text: string) => void,
  onOpen: (copy: OpenCopy) => void,
): void {
  const superblock = new Superblock({ io, file, release, onFatal, opensRetired: true });
  /** @param refused - The rules of a cluster of one, which find the log's end or refuse to start, have refused. */
  const openJournal = (refused: boolean): void => {
    const layout = new DataFileLayout(superblock.formatOptions);
    const journal = new Journal({ io, file, layout, onFatal });
    const start = {
      checkpointOp: superblock.checkpointOp,
      checkpointHeader: superblock.checkpointHeader,
      checkpointHeaderAt: 0,
      commitMax: superblock.commitMax,
      single: layout.options.replicaCount === 1 && !refused,
      log: superblock,
    };
    // Opening starts with a sync, which makes the copied data durable.
    journal.open(start, (recovery) => {
      if (recovery.fatal !== null) {
        if (start.single) openJournal(true);
        else onFatal(recovery.fatal);
        return;
      }
      const opKnown = layViewOver(journal, superblock);
      const op = endOfLog(journal, superblock);
      const damaged =
        refused || recovery.doubt !== null || damageAfter(op, journal, recovery) !== null;
      onOpen({ superblock, layout, journal, recovery, log: { op, opKnown, damaged } });
    });
  };
  superblock.open((error) => (error === null ? openJournal(false) : onFatal(error.message)));
}

/** The first op after `op` that the journal lacks, if its slot is damaged and it may have been acknowledged. */
export function damageAfter(op: number, journal: Journal, recovery: Recovery): number | null {
  let next = op + 1;
  while (journal.hasPrepare(next)) next += 1;
  if (next <= journal.checkpointed || next > journal.opMax) return null;
  const decision = recovery.decisions[next % journal.slotCount];
  return decision === Decision.lost || decision === Decision.unknown ? next : null;
}

function endOfLog(journal: Journal, superblock: Superblock): number {
  const marks = knownLog(journal, superblock);
  let op = superblock.checkpointOp;
  while (journal.hasPrepare(op + 1) && marks.get(op + 1)?.parent === marks.get(op)!.checksum) {
    op += 1;
  }
  return op;
}

class Adoption {
  constructor(
    private readonly options: CopyOptions,
    private readonly superblock: Superblock,
    private readonly fail: (text: string) => void,
  ) {}

  start({ layout, journal, recovery, log }: OpenCopy, onDone: (log: AdoptedLog) => void): void {
    const op = Math.min(log.op, this.options.opMax ?? log.op);
    this.clearBehind(op, recovery, layout, () => {
      this.superblock.rewrite(
        (words) => this.compose(words, journal, op),
        () => onDone({ ...log, op }),
      );
    });
  }

  /** Removes every trace of ops above `end` from the journal. */
  private clearBehind(
    end: number,
    recovery: Recovery,
    layout: DataFileLayout,
    onDone: () => void,
  ): void {
    const { io, file } = this.options;
    const { slotCount } = layout;
    for (let op = end + 1; op <= recovery.checkpointOp + slotCount; op += 1) {
      const slot = op % slotCount;
      const decision = recovery.decisions[slot];
      if (decision === Decision.empty || decision === Decision.old) continue;
      writeReservedHeader(recovery.ring, slot * headerSize, layout.options.cluster, slot);
      recovery.sectorsToWrite[Math.floor(slot / headersPerSector)] = 1;
      recovery.slotsToClear.push(slot);
    }
    applyRecovery({ io, file, layout, onFatal: this.fail }, recovery, onDone);
  }

  /** The superblock of a replica that was stopped in the same view with this log, and was never rebuilt. */
  private compose(words: Uint32Array, journal: Journal, end: number): void {
    const { superblock } = this;
    const { replica, fileId } = this.options;
    words[word.replica] = replica;
    writeRetirement(words, null);
    // In a copy that was taken during a raise, the journal may be newer than the superblock. A level that this release
    // lacks stops the start instead.
    const needed = formatLevel(highestLevel(journal))?.fileVersion ?? 0;
    words[word.formatVersion] = Math.max(words[word.formatVersion]!, needed);
    words.set(fileId.subarray(0, 2), word.fileId);
    // The other replicas get new files too.
    words.fill(0, word.peerFileIds, word.peerFileIds + 2 * replicasMax);
    // Peers that knew the previous file must not mistake this one for its equivalent.
    words[word.replacement] = 0;
    words[word.lostView] = 0;
    u64WriteNumber(words, word.restoredOp, end);
    u64WriteNumber(words, word.commitMax, Math.min(superblock.commitMax, end));
    words.fill(0, word.viewHeaders, word.viewHeaders + viewHeadersMax * headerWords);
    let count = 0;
    for (let op = end; count < viewHeadersMax && op >= superblock.checkpointOp; op -= 1) {
      const target = word.viewHeaders + count * headerWords;
      if (op === superblock.checkpointOp) copyHeader(words, target, superblock.checkpointHeader, 0);
      else copyHeader(words, target, journal.headers, journal.headerAt(op));
      count += 1;
    }
    words[word.viewHeaderCount] = count;
    // A replica may have moved to a checkpoint from a later view than the one it knew.
    words[word.logView] = Math.max(superblock.logView, headerView(words, word.viewHeaders));
    words[word.view] = Math.max(superblock.view, words[word.logView]!);
    if (!this.options.keepsHistory) this.beginHistory(words, end);
  }

  private beginHistory(words: Uint32Array, end: number): void {
    const { nonce } = this.options;
    words[word.formatVersion] = Math.max(words[word.formatVersion]!, historyFileVersion);
    const head = words.subarray(word.viewHeaders, word.viewHeaders + 4);
    const before = words.subarray(word.history, word.history + historyLayout.size / 4);
    const sessionsEndedOp = this.options.endsSessions ? end : this.superblock.sessionsEndedOp;
    const hash = createHash("sha256").update(before).update(head).update(`${sessionsEndedOp}`);
    const digest = hash.update(nonce ?? "").digest();
    // Earlier levels have no feed, and so no edition that its cursors rely on.
    const kept = words[word.formatVersion]! >= levelOfBooks.fileVersion ? editionMask : 0;
    const high = ((before[1]! & kept) | (digest.readUInt32LE(4) & ~kept)) >>> 0;
    const id = [digest.readUInt32LE(0) || 1, high] as const;
    writeHistory(words, word.history, { id, sessionsEndedOp });
    // Different restores get views that are far apart too, so each evicts the other's clients.
    const view =
      words[word.view]! +
      restoredViewMin +
      2 * viewsMissedMax * (digest.readUInt32LE(8) % viewBands);
    words[word.view] = view;
    words[word.logView] = view;
  }
}
