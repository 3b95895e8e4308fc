/**
 * What a data file at rest holds, as plain objects for people: superblock, journal, client
 * replies. Nothing is written, and nothing here is trusted by a running replica.
 *
 * Every damaged place is named. *Serious* damage needs a backup or another replica. The rest heals at the next start
 * (a broken superblock copy, a redundant header, a torn write), unless its `consequence` says otherwise. The journal
 * is judged by the code and the inputs of a start.
 */
import { headerSize, headerWords, replySlotSize, sectorSize } from "../core/limits.ts";
import { u64ReadNumber } from "../core/u128.ts";
import { frame, prepareHeader, replyHeader } from "../wire/header.ts";
import { prepareLevel } from "../wire/upgrade.ts";
import { checkReply } from "./client-replies.ts";
import {
  checkFormatOptions,
  type DataFileLayout,
  type FormatOptions,
  prepareSlotSize,
  sectorCeil,
  superblockCopies,
  superblockCopySize,
  superblockCopySpacing,
  u128Text,
} from "./data-file.ts";
import { notesLayout, notesWords, readNotes } from "./file-notes.ts";
import {
  bodyIntact,
  copyHeader,
  Fault,
  faultText,
  headerCommit,
  headerIntact,
  headerMessageSize,
  headerOp,
  headerView,
  isReserved,
  type Memory,
  sameHeader,
  scratchMemory,
} from "./headers.ts";
import { historyText, isOriginal, readHistory } from "./history.ts";
import { concludeRecovery, JournalScan, type Recovery } from "./journal-scan.ts";
import type { RecordedLog } from "./recorded-log.ts";
import type { Refusal } from "./refusal.ts";
import { type Retirement, readRetirement } from "./retirement.ts";
import { Decision } from "./slot-state.ts";
import {
  CopyFault,
  checkpointLayout,
  computeCheckpointId,
  copyFaultText,
  copyWords,
  readFileVersion,
  readFormatOptions,
  readLevelMax,
  superblockLayout,
  superblockSequence,
} from "./superblock-layout.ts";
import { chooseSuperblock, leftBehindText, type SuperblockChoice } from "./superblock-quorum.ts";

/** A file at rest. Synchronous, so that a tool can stay a plain function of it. */
export interface FileReader {
  /** Fills target[0 … length) from the file. False: it cannot be read, or ends before. */
  read(target: Uint8Array, length: number, fileAt: number): boolean;
}

export interface Damage {
  readonly place: string;
  readonly offset: number;
  readonly what: string;
  readonly serious: boolean;
  /** Present where neither the next start nor another replica simply repairs it. */
  readonly consequence?: string;
}

interface SuperblockCopySummary {
  readonly copy: number;
  readonly state: string;
  readonly sequence: number | null;
  readonly checksum: string | null;
}

export interface SuperblockSummary {
  readonly copies: readonly SuperblockCopySummary[];
  /** Why the file cannot be opened, or null. */
  readonly error: string | null;
  readonly damaged: readonly Damage[];
  readonly current: SuperblockContent | null;
}

export interface SuperblockContent {
  readonly sequence: number;
  readonly format: FormatOptions;
  /** Releases that do not know this version refuse the file. */
  readonly fileVersion: number;
  readonly retirement: Retirement | null;
  readonly refusal: Refusal;
  /** What `format` recorded as the highest format level to raise to; 0: nothing. */
  readonly levelMax: number;
  /** The format level of the checkpoint. The journal may hold a later one. */
  readonly checkpointLevel: number;
  readonly cluster: string;
  readonly release: number;
  readonly view: number;
  readonly logView: number;
  readonly commitMax: number;
  readonly checkpointOp: number;
  /** Ops whose blocks a state sync has yet to fetch: first, last; 0, 0 when none is under way. */
  readonly syncOpMin: number;
  readonly syncOpMax: number;
  /** The file replaces a lost one; its replica does not vote yet. */
  readonly recovering: boolean;
  /** The log's end when the file was made of a copy; 0: it was not. */
  readonly restoredOp: number;
  /** The id that the cluster got when it was last restored; null if it never was. */
  readonly history: string | null;
  readonly checkpointId: string;
  readonly parentCheckpointId: string;
  readonly grandparentCheckpointId: string;
  /** Header of the checkpoint's last prepare. */
  readonly checkpointHeader: Uint32Array;
  /** The storage layer's references. */
  readonly storageRoot: Uint32Array;
}

function readSuperblock(reader: FileReader): { copies: Memory; choice: SuperblockChoice } {
  const copies = scratchMemory(superblockCopies * superblockCopySize);
  const unreadable: boolean[] = [];
  for (let copy = 0; copy < superblockCopies; copy += 1) {
    const at = copy * superblockCopySize;
    const target = copies.bytes.subarray(at, at + superblockCopySize);
    unreadable.push(!reader.read(target, superblockCopySize, copy * superblockCopySpacing));
  }
  return { copies, choice: chooseSuperblock(copies, unreadable) };
}

/** What a start knows of the log by the superblock. */
function readRecordedLog(reader: FileReader): RecordedLog {
  const { copies, choice } = readSuperblock(reader);
  const { word } = superblockLayout;
  const first = Math.max(choice.winner, 0) * copyWords;
  return {
    logView: copies.words[first + word.logView]!,
    commitMax: u64ReadNumber(copies.words, first + word.commitMax),
    viewHeaderCount: choice.winner === -1 ? 0 : copies.words[first + word.viewHeaderCount]!,
    viewHeaders: copies.words.subarray(first + word.viewHeaders, first + copyWords),
  };
}

export function inspectSuperblock(reader: FileReader): SuperblockSummary {
  const { copies, choice } = readSuperblock(reader);
  const damaged: Damage[] = [];
  const summaries: SuperblockCopySummary[] = [];
  for (let copy = 0; copy < superblockCopies; copy += 1) {
    const fault = choice.faults[copy]!;
    const valid = fault === CopyFault.none;
    const stale = valid && choice.error === null && choice.rewrite.includes(copy);
    summaries.push({
      copy,
      state: stale ? leftBehindText : copyFaultText(fault),
      sequence: valid ? superblockSequence(copies.words, copy * copyWords) : null,
      checksum: valid ? u128Text(copies.words, copy * copyWords) : null,
    });
    if (valid) continue;
    damaged.push({
      place: `superblock copy ${copy}`,
      offset: copy * superblockCopySpacing,
      what: copyFaultText(fault),
      serious: choice.error !== null,
    });
  }
  if (choice.error !== null) {
    return { copies: summaries, error: choice.error.message, damaged, current: null };
  }
  const current = superblockContent(copies, choice.winner);
  const error = checkFormatOptions(current.format);
  return { copies: summaries, error, damaged, current };
}

function superblockContent(copies: Memory, copy: number): SuperblockContent {
  const { words, bytes } = copies;
  const first = copy * copyWords;
  const { word } = superblockLayout;
  const checkpoint = first + word.checkpoint;
  const inside = checkpointLayout.word;
  const history = readHistory(words, first + word.history);
  const id = new Uint32Array(4);
  computeCheckpointId(id, 0, bytes, checkpoint * 4);
  const notes = new Uint32Array(notesWords);
  readNotes(notes, words, first + word.notes, first + word.fileId);
  return {
    sequence: superblockSequence(words, first),
    format: readFormatOptions(words, first),
    fileVersion: readFileVersion(words, first),
    retirement: readRetirement(words, first),
    refusal: notes[notesLayout.word.refusal] as Refusal,
    levelMax: readLevelMax(words, first),
    checkpointLevel: prepareLevel(words, checkpoint),
    cluster: u128Text(words, first + word.cluster),
    release: words[first + word.release]!,
    view: words[first + word.view]!,
    logView: words[first + word.logView]!,
    commitMax: u64ReadNumber(words, first + word.commitMax),
    checkpointOp: u64ReadNumber(words, checkpoint + inside.op),
    syncOpMin: u64ReadNumber(words, first + word.syncOpMin),
    syncOpMax: u64ReadNumber(words, first + word.syncOpMax),
    recovering: words[first + word.recovering] === 1,
    restoredOp: u64ReadNumber(words, first + word.restoredOp),
    history: isOriginal(history) ? null : historyText(history),
    checkpointId: u128Text(id, 0),
    parentCheckpointId: u128Text(words, checkpoint + inside.parentId),
    grandparentCheckpointId: u128Text(words, checkpoint + inside.grandparentId),
    checkpointHeader: words.slice(checkpoint, checkpoint + headerWords),
    storageRoot: words.slice(checkpoint + inside.storageRoot, checkpoint + copyCheckpointWords),
  };
}

const copyCheckpointWords = checkpointLayout.size / 4;

/** One of the two copies that a slot has. */
export interface HeaderSummary {
  readonly op: number;
  readonly view: number;
  readonly commit: number;
  readonly operation: number;
  readonly level: number;
  readonly size: number;
  readonly checksum: string;
}

export interface SlotSummary {
  readonly slot: number;
  readonly decision: string;
  /** Null: reserved or damaged. */
  readonly header: HeaderSummary | null;
  readonly prepare: HeaderSummary | null;
}

export interface JournalSummary {
  readonly checkpointOp: number;
  /** The log that a start would recover: ops above the checkpoint up to this one. */
  readonly opHead: number;
  /** The format level of that op. */
  readonly level: number;
  readonly commitKnown: number;
  readonly headUncertain: boolean;
  /** Why a start would refuse, or null. */
  readonly fatal: string | null;
  /** What a start would do about an op after `opHead` that may have been acknowledged, or null. */
  readonly doubt: string | null;
  readonly notes: readonly string[];
  readonly damaged: readonly Damage[];
  readonly slots: readonly SlotSummary[];
}

const decisionNames: readonly string[] = [
  "empty",
  "old",
  "good",
  "good, header missing",
  "torn or damaged",
  "both copies damaged",
  "lost",
  "beyond",
  "lost",
];

export function inspectJournal(
  reader: FileReader,
  layout: DataFileLayout,
  superblock: SuperblockContent,
): JournalSummary {
  const ringMemory = scratchMemory(layout.headerRingSize);
  const ring = { ...ringMemory, sizeBytes: layout.headerRingSize, id: -1 };
  const scan = new JournalScan(layout, ring);
  scanRing(reader, layout, scan);
  const unused = scanPrepares(reader, layout, scan, superblock.checkpointOp);
  const before: SlotSummary[] = [];
  for (let slot = 0; slot < layout.slotCount; slot += 1) {
    before.push({
      slot,
      decision: "",
      header: headerSummary(scan.ring, scan.ringFaults, slot),
      prepare: headerSummary(scan.prepares, scan.prepareFaults, slot),
    });
  }
  const recovery = concludeRecovery(scan, {
    checkpointOp: superblock.checkpointOp,
    checkpointHeader: superblock.checkpointHeader,
    checkpointHeaderAt: 0,
    commitMax: superblock.commitMax,
    single: superblock.format.replicaCount === 1,
    log: readRecordedLog(reader),
  });
  const slots = before.map((summary, slot) => {
    const decision = recovery.decisions[slot]!;
    const isEmpty = decision === Decision.empty || decision === Decision.old;
    const named =
      isEmpty && scan.ringFaults[slot] !== Fault.none && layout.options.replicaCount > 1;
    return { ...summary, decision: named ? "empty, header damaged" : decisionNames[decision]! };
  });
  const damaged = slots.flatMap(({ slot }) =>
    slotDamage(scan, recovery, slot, unused[slot] as Fault),
  );
  const { checkpointOp, opHead, commitKnown, headUncertain, fatal, notes } = recovery;
  const headSlot = opHead % layout.slotCount;
  const level =
    recovery.ops[headSlot] === opHead && opHead > checkpointOp
      ? prepareLevel(recovery.headers, headSlot * headerWords)
      : superblock.checkpointLevel;
  const doubt = doubtText(recovery);
  return {
    checkpointOp,
    opHead,
    level,
    commitKnown,
    headUncertain,
    fatal,
    doubt,
    notes,
    damaged,
    slots,
  };
}

function doubtText({ doubt, headUncertain, opHead }: Recovery): string | null {
  if (doubt !== null) return `would end the log at op ${opHead}: ${doubt}`;
  if (!headUncertain) return null;
  return (
    `would not vote until a primary has sent it the log, because damage may hide an op after op ${opHead}; if the ` +
    "other replicas cannot elect one, run 'pacioli restore' with --from for each data file"
  );
}

/** @param unused - A fault in bytes that a start does not read. */
function slotDamage(scan: JournalScan, recovery: Recovery, slot: number, unused: Fault): Damage[] {
  const { layout } = scan;
  const { checkpointOp, opHead, fatal, doubt } = recovery;
  const decision = recovery.decisions[slot]! as Decision;
  const isSingle = layout.options.replicaCount === 1;
  const ahead = (slot - layout.slotOf(opHead + 1) + layout.slotCount) % layout.slotCount;
  const isAfterHead = opHead + 1 + ahead <= checkpointOp + layout.slotCount;
  const isNext = isAfterHead && ahead === 0;
  const damaged: Damage[] = [];
  const add = (offset: number, fault: Fault, serious: boolean, consequence?: string): void => {
    if (fault === Fault.none) return;
    const damage = {
      place: layout.describeOffset(offset),
      offset,
      what: faultText(fault),
      serious,
    };
    damaged.push(consequence === undefined ? damage : { ...damage, consequence });
  };
  const addHeader = add.bind(
    null,
    layout.headerRingAt + slot * headerSize,
    scan.ringFaults[slot] as Fault,
  );
  const addPrepare = add.bind(null, layout.prepareAt(slot), scan.prepareFaults[slot] as Fault);
  // A write that was lost or misplaced leaves an earlier content, which passes every checksum.
  const isMissing = decision === Decision.lost || decision === Decision.fatal;
  if (isMissing && scan.prepareFaults[slot] === Fault.none) {
    const offset = layout.prepareAt(slot);
    const place = layout.describeOffset(offset);
    damaged.push({ place, offset, what: "does not hold its op", serious: true });
  }
  if (fatal !== null) {
    const stays = "not repaired, because a start would refuse";
    addHeader(false, stays);
    addPrepare(isNeeded(decision), isNeeded(decision) ? undefined : stays);
  } else if ((doubt !== null && isNext) || (decision === Decision.unknown && isAfterHead)) {
    const hides = isSingle ? "an acknowledged op may be lost" : "may hide an acknowledged op";
    addHeader(true, hides);
    addPrepare(true, hides);
  } else if (decision !== Decision.lost && recovery.slotsToClear.includes(slot)) {
    addHeader(false);
    addPrepare(
      false,
      isSingle && isNext ? "dropped at the next start, as an unfinished write" : undefined,
    );
  } else {
    addHeader(decision === Decision.unknown);
    addPrepare(isNeeded(decision));
  }
  add(layout.prepareAt(slot), unused, false, "not needed; a later op overwrites it");
  return damaged;
}

/** A slot with this decision holds, or may hold, an op that was acknowledged. */
function isNeeded(decision: Decision): boolean {
  return (
    decision === Decision.hole ||
    decision === Decision.unknown ||
    decision === Decision.lost ||
    decision === Decision.fatal
  );
}

function scanRing(reader: FileReader, layout: DataFileLayout, scan: JournalScan): void {
  for (let at = 0; at < layout.headerRingSize; at += sectorSize) {
    const target = scan.ring.bytes.subarray(at, at + sectorSize);
    const readable = reader.read(target, sectorSize, layout.headerRingAt + at);
    const first = at / headerSize;
    for (let slot = first; slot < first + sectorSize / headerSize; slot += 1) {
      if (!readable) scan.ringFaults[slot] = Fault.unreadable;
      scan.checkRing(slot);
    }
  }
}

/** Reads every prepare whole. Returns the faults that a start does not see: in padding, and in bodies of expired ops. */
function scanPrepares(
  reader: FileReader,
  layout: DataFileLayout,
  scan: JournalScan,
  checkpointOp: number,
): Uint8Array {
  const unused = new Uint8Array(layout.slotCount);
  const memory = scratchMemory(prepareSlotSize);
  const { bytes, words } = memory;
  for (let slot = 0; slot < layout.slotCount; slot += 1) {
    if (!reader.read(bytes, sectorSize, layout.prepareAt(slot))) {
      scan.prepareFaults[slot] = Fault.unreadable;
      continue;
    }
    copyHeader(scan.prepares.words, slot * headerWords, words, 0);
    scan.checkPrepareHeader(slot);
    if (scan.prepareFaults[slot] !== Fault.none) continue;
    const size = headerMessageSize(words, 0);
    const length = sectorCeil(size);
    const isLive = headerOp(words, 0) > checkpointOp;
    // A later op may have taken the strides of an expired one.
    if (!isLive && layout.stridesOf(size) > 0) continue;
    const faults = isLive ? scan.prepareFaults : unused;
    if (length > sectorSize && !reader.read(bytes, length, layout.wholePrepareAt(slot, size))) {
      faults[slot] = Fault.unreadable;
    } else if (
      !headerIntact(bytes, 0) ||
      !sameHeader(words, 0, scan.prepares.words, slot * headerWords) ||
      !bodyIntact(bytes, 0, size)
    ) {
      faults[slot] = Fault.bodyChecksum;
    } else if (!isZero(bytes, size, length)) {
      unused[slot] = Fault.padding;
    }
  }
  return unused;
}

function headerSummary(memory: Memory, faults: Uint8Array, slot: number): HeaderSummary | null {
  const at = slot * headerWords;
  if (faults[slot] !== Fault.none || isReserved(memory.bytes, slot * headerSize)) return null;
  return {
    op: headerOp(memory.words, at),
    view: headerView(memory.words, at),
    commit: headerCommit(memory.words, at),
    operation: memory.bytes[slot * headerSize + prepareHeader.at.operation]!,
    level: prepareLevel(memory.words, slot * headerWords),
    size: headerMessageSize(memory.words, at),
    checksum: u128Text(memory.words, at),
  };
}

interface ReplySummary {
  readonly slot: number;
  /** Not needed: not whole, and no session's latest. */
  readonly state: "empty" | "good" | "damaged" | "not needed";
  readonly client: string | null;
  readonly op: number | null;
  readonly request: number | null;
  readonly size: number | null;
}

export interface RepliesSummary {
  readonly slots: readonly ReplySummary[];
  readonly damaged: readonly Damage[];
}

/** @param isNeeded - Whether a start would want the reply in this slot; only such are damage. */
export function inspectReplies(
  reader: FileReader,
  layout: DataFileLayout,
  isNeeded: (slot: number) => boolean = () => true,
): RepliesSummary {
  const memory = scratchMemory(replySlotSize);
  const slots: ReplySummary[] = [];
  const damaged: Damage[] = [];
  for (let slot = 0; slot < layout.clientsMax; slot += 1) {
    const offset = layout.replyAt(slot);
    const fault = readReply(reader, layout, memory, offset);
    const broken = fault !== null && fault !== Fault.none;
    const needed = broken && isNeeded(slot);
    if (needed) {
      const place = layout.describeOffset(offset);
      // A reply with bad padding is whole; another that was not replaced since is lost.
      const damage = { place, offset, what: faultText(fault), serious: fault !== Fault.padding };
      damaged.push(
        damage.serious
          ? damage
          : { ...damage, consequence: "not needed; a later reply overwrites it" },
      );
    }
    if (fault !== Fault.none && fault !== Fault.padding) {
      const state = fault === null ? "empty" : needed ? "damaged" : "not needed";
      slots.push({ slot, state, client: null, op: null, request: null, size: null });
      continue;
    }
    slots.push({
      slot,
      state: "good",
      client: u128Text(memory.words, replyHeader.word.client),
      op: u64ReadNumber(memory.words, replyHeader.word.op),
      request: memory.words[replyHeader.word.request]!,
      size: memory.words[frame.word.size]!,
    });
  }
  return { slots, damaged };
}

/** Null: the slot was never written. */
function readReply(
  reader: FileReader,
  layout: DataFileLayout,
  memory: Memory,
  offset: number,
): Fault | null {
  const { bytes, words } = memory;
  if (!reader.read(bytes, replySlotSize, offset)) return Fault.unreadable;
  if (isZero(bytes, 0, sectorSize)) return null;
  const fault = checkReply(memory, 0, layout.options.cluster);
  if (fault !== Fault.none) return fault;
  const size = headerMessageSize(words, 0);
  return isZero(bytes, size, sectorCeil(size)) ? Fault.none : Fault.padding;
}

function isZero(bytes: Uint8Array, from: number, to: number): boolean {
  for (let at = from; at < to; at += 1) if (bytes[at] !== 0) return false;
  return true;
}
