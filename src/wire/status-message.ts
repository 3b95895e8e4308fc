/**
 * The `status` message (docs/protocol/wire.md §11): a question from a client or a peer, and a replica's answer. It uses
 * a retired command number. It never enters the log. An administrator's question can also
 * ask the primary to hand over.
 *
 * Releases that are years apart must understand each other here. So the fields never move, and a receiver ignores the
 * reserved bytes and accepts a role or condition that it does not know.
 */
import { defineLayout } from "../core/layout.ts";
import { headerSize, replicasMax, standbysMax } from "../core/limits.ts";
import { u64ReadNumber, u64WriteNumber } from "../core/u128.ts";
import { beginHeader, sealHeader } from "./build.ts";
import { frame } from "./header.ts";

export const statusCommand = 12;

export const statusHeader = defineLayout(
  "status",
  128,
  [
    ["op", 8],
    ["commit", 8],
    ["lag", 8],
    ["checkpoint", 8],
    /** Bit r: the sender reaches replica r. */
    ["reaches", 4],
    /** 1: a question, whose other fields are ignored; 2: an answer; 3: a question that asks for a handover. */
    ["kind", 1],
    ["replicaCount", 1],
    ["role", 1],
    ["condition", 1],
    ["level", 1],
    /** Major, minor and patch of the program. */
    ["versionMajor", 1],
    ["versionMinor", 1],
    ["versionPatch", 1],
    /** Seconds since 1970, or 0. */
    ["certificateExpiry", 4],
    /** 1: no copy is unfinished; 2: one is; 0 while the replica opens. */
    ["copy", 1],
    /** 0: none; otherwise 1 more than the index in `ailments`. */
    ["ailment", 1],
    /** In a question of kind 3: 1 more than the index of the next primary, or 0 for any. */
    ["successor", 1],
    /** In the answer to it: 1 if the handover has begun, 2 if not. */
    ["handover", 1],
    /** 1: the native addon is loaded; 2: it is missing. */
    ["addon", 1],
    /** During a state sync: 1 more than the percentage of the checkpoint that it has. Otherwise 0. */
    ["synced", 1],
    ["padding", 2],
    /** Both are 0 while the replica opens. */
    ["sessionsConnected", 4],
    ["sessionsMax", 4],
    /** All four are 0 while the replica opens, and at a level without books. */
    ["books", 4],
    ["booksMax", 4],
    ["chartsBytes", 4],
    ["chartsBytesMax", 4],
    /** The format level that the sender would raise to, if members hold that back. Otherwise 0. */
    ["raiseLevel", 1],
    /** By member: 1 more than the index in `raiseObstacles`, or 0. */
    ["raiseObstacles", replicasMax + standbysMax],
    /** By member: 1 more than the index in `refusalCauses`, if the sender has lately refused a file of it. Otherwise 0. */
    ["refusedFiles", replicasMax + standbysMax],
    ["reserved", 23],
  ],
  128,
);

const Kind = { question: 1, answer: 2, handover: 3 } as const;
const Handover = { begun: 1, refused: 2 } as const;
const Addon = { loaded: 1, missing: 2 } as const;
const Copy = { finished: 1, unfinished: 2 } as const;

/** The index in each list is the wire value: only append. */
export const roles = ["none", "primary", "follower", "standby"] as const;
export const conditions = [
  "ready",
  "opening",
  "syncing",
  "rebuilding",
  "no_quorum",
  "view_change",
  "no_primary",
  "no_clock",
  "stalled",
  "behind",
  "disk_full",
  "stopping",
  "certificate_invalid",
  "no_identity",
] as const;

export const ailments = ["slow_disk", "starved"] as const;

export const raiseObstacles = [
  "no_answer",
  "earlier_release",
  "level_max",
  "backup",
  "just_started",
] as const;

/** The values of `Refusal` from 1 on, as far as a peer can know them. */
export const refusalCauses = ["replaced", "old_copy", "in_use"] as const;

export type RefusalCause = (typeof refusalCauses)[number];
export type RaiseObstacle = (typeof raiseObstacles)[number];
export type Ailment = (typeof ailments)[number];
export type Role = (typeof roles)[number];
export type Condition = (typeof conditions)[number];

/** The number of books and the size of their charts, each with its limit at the ledger's format level. */
export interface BookUsage {
  readonly count: number;
  readonly max: number;
  readonly chartsBytes: number;
  readonly chartsBytesMax: number;
}

/** Ascending by member. A null cause is one of a later release. */
export type MemberCauses<Cause> = readonly {
  readonly replica: number;
  readonly cause: Cause | null;
}[];

/** A raise of the format level that members hold back. */
export interface WaitingRaise {
  readonly level: number;
  readonly waitsFor: MemberCauses<RaiseObstacle>;
}

/** consensus/health.ts explains the fields. */
export interface StatusReport {
  readonly replica: number;
  readonly replicaCount: number;
  /** Null, here and in `condition`: a value of a later release. */
  readonly role: Role | null;
  readonly condition: Condition | null;
  readonly view: number;
  readonly op: number;
  readonly commit: number;
  readonly lag: number;
  readonly checkpoint: number;
  readonly level: number;
  /** Such as "0.7.0". */
  readonly version: string;
  /** Absent while the replica opens, and at a level without books. */
  readonly books?: BookUsage | undefined;
  /** The earliest expiry of its certificates, if it has any. Milliseconds since 1970. */
  readonly expiryMs?: number | undefined;
  /** A move or an import has not finished, so plain holds do not expire. Absent while the replica opens. */
  readonly copyUnfinished?: boolean | undefined;
  /** The native addon is loaded. */
  readonly addon: boolean;
  /** The sessions whose client is connected to any member, and the limit. Absent while the replica opens. */
  readonly sessions?: { readonly connected: number; readonly max: number } | undefined;
  readonly ailment?: Ailment | null;
  readonly raise?: WaitingRaise | null;
  readonly refusedFiles?: MemberCauses<RefusalCause>;
  /** Only during a state sync. */
  readonly syncPercent?: number | undefined;
  /** Only in the answer to a request for a handover. */
  readonly handoverBegun?: boolean | undefined;
  /** Indexes of voting replicas, ascending. */
  readonly reaches: readonly number[];
}

interface Bytes {
  readonly bytes: Uint8Array;
  readonly words: Uint32Array;
}

export function writeStatusQuestion({ bytes, words }: Bytes, cluster: Uint32Array): void {
  beginHeader(bytes, words, 0, statusCommand, cluster, 0);
  bytes[statusHeader.at.kind] = Kind.question;
  sealHeader(bytes, words, 0);
}

/** It names the view that is to end, so that a late or repeated request moves no later primary. */
export interface HandoverRequest {
  readonly view: number;
  /** −1: the best follower. */
  readonly successor: number;
}

export function writeHandoverRequest(
  { bytes, words }: Bytes,
  cluster: Uint32Array,
  { view, successor }: HandoverRequest,
): void {
  beginHeader(bytes, words, 0, statusCommand, cluster, 0);
  words[frame.word.view] = view;
  bytes[statusHeader.at.kind] = Kind.handover;
  bytes[statusHeader.at.successor] = successor + 1;
  sealHeader(bytes, words, 0);
}

/** Null for any other `status` message. */
export function readHandoverRequest({ bytes, words }: Bytes): HandoverRequest | null {
  if (bytes[statusHeader.at.kind] !== Kind.handover) return null;
  return { view: words[frame.word.view]!, successor: bytes[statusHeader.at.successor]! - 1 };
}

export function writeStatusAnswer(
  { bytes, words }: Bytes,
  cluster: Uint32Array,
  report: StatusReport & { readonly role: Role; readonly condition: Condition },
): void {
  const { at, word } = statusHeader;
  beginHeader(bytes, words, 0, statusCommand, cluster, 0);
  bytes[frame.at.replica] = report.replica;
  words[frame.word.view] = report.view;
  u64WriteNumber(words, word.op, report.op);
  u64WriteNumber(words, word.commit, report.commit);
  u64WriteNumber(words, word.lag, report.lag);
  u64WriteNumber(words, word.checkpoint, report.checkpoint);
  for (const peer of report.reaches) words[word.reaches]! |= 1 << peer;
  bytes[at.kind] = Kind.answer;
  bytes[at.replicaCount] = report.replicaCount;
  bytes[at.role] = roles.indexOf(report.role);
  bytes[at.condition] = conditions.indexOf(report.condition);
  bytes[at.level] = report.level;
  if (report.books !== undefined) {
    words[word.books] = report.books.count;
    words[word.booksMax] = report.books.max;
    words[word.chartsBytes] = report.books.chartsBytes;
    words[word.chartsBytesMax] = report.books.chartsBytesMax;
  }
  if (report.expiryMs !== undefined) {
    words[word.certificateExpiry] = Math.max(1, Math.min(report.expiryMs / 1000, 0xffff_ffff));
  }
  if (report.copyUnfinished !== undefined) {
    bytes[at.copy] = report.copyUnfinished ? Copy.unfinished : Copy.finished;
  }
  bytes[at.addon] = report.addon ? Addon.loaded : Addon.missing;
  words[word.sessionsConnected] = report.sessions?.connected ?? 0;
  words[word.sessionsMax] = report.sessions?.max ?? 0;
  if (report.ailment) bytes[at.ailment] = 1 + ailments.indexOf(report.ailment);
  bytes[at.raiseLevel] = report.raise?.level ?? 0;
  writeCauses(bytes, at.raiseObstacles, raiseObstacles, report.raise?.waitsFor);
  writeCauses(bytes, at.refusedFiles, refusalCauses, report.refusedFiles);
  if (report.syncPercent !== undefined) bytes[at.synced] = 1 + report.syncPercent;
  if (report.handoverBegun !== undefined) {
    bytes[at.handover] = report.handoverBegun ? Handover.begun : Handover.refused;
  }
  bytes.set(
    report.version.split(".", 3).map((part) => Number.parseInt(part, 10)),
    at.versionMajor,
  );
  sealHeader(bytes, words, 0);
}

/** For a message that obeys the rule below. */
export function isStatusQuestion({ bytes }: Bytes): boolean {
  return bytes[statusHeader.at.kind] !== Kind.answer;
}

/** Whether an answer is of 0.5.0 or earlier, whose other fields must not be read. */
export function isUnsupportedAnswer({ bytes }: Bytes): boolean {
  return bytes[statusHeader.at.versionMajor] === 0 && bytes[statusHeader.at.versionMinor]! < 6;
}

/** For an answer that obeys the rule below. */
export function readStatusAnswer({ bytes, words }: Bytes): StatusReport {
  const { at, word } = statusHeader;
  const replicaCount = bytes[at.replicaCount]!;
  const all = Array.from({ length: replicaCount }, (_, replica) => replica);
  const books = {
    count: words[word.books]!,
    max: words[word.booksMax]!,
    chartsBytes: words[word.chartsBytes]!,
    chartsBytesMax: words[word.chartsBytesMax]!,
  };
  const expiryMs = words[word.certificateExpiry]! * 1000;
  const ailment = ailments[bytes[at.ailment]! - 1];
  const sessions = { connected: words[word.sessionsConnected]!, max: words[word.sessionsMax]! };
  const raise = {
    level: bytes[at.raiseLevel]!,
    waitsFor: readCauses(bytes, at.raiseObstacles, raiseObstacles),
  };
  const refusedFiles = readCauses(bytes, at.refusedFiles, refusalCauses);
  return {
    ...(refusedFiles.length > 0 && { refusedFiles }),
    ...(raise.level !== 0 && { raise }),
    ...(sessions.max !== 0 && { sessions }),
    ...(ailment !== undefined && { ailment }),
    ...(bytes[at.handover] !== 0 && { handoverBegun: bytes[at.handover] === Handover.begun }),
    ...(expiryMs !== 0 && { expiryMs }),
    ...(bytes[at.copy] !== 0 && { copyUnfinished: bytes[at.copy] !== Copy.finished }),
    ...(bytes[at.synced] !== 0 && { syncPercent: Math.min(100, bytes[at.synced]! - 1) }),
    ...(books.max !== 0 && { books }),
    version: bytes.subarray(at.versionMajor, at.versionPatch + 1).join("."),
    addon: bytes[at.addon] !== Addon.missing,
    replica: bytes[frame.at.replica]!,
    replicaCount,
    role: roles[bytes[at.role]!] ?? null,
    condition: conditions[bytes[at.condition]!] ?? null,
    view: words[frame.word.view]!,
    op: u64ReadNumber(words, word.op),
    commit: u64ReadNumber(words, word.commit),
    lag: u64ReadNumber(words, word.lag),
    checkpoint: u64ReadNumber(words, word.checkpoint),
    level: bytes[at.level]!,
    reaches: all.filter((replica) => (words[word.reaches]! & (1 << replica)) !== 0),
  };
}

function writeCauses<Cause>(
  bytes: Uint8Array,
  at: number,
  causes: readonly Cause[],
  members: MemberCauses<Cause> = [],
): void {
  for (const { replica, cause } of members) {
    if (cause !== null) bytes[at + replica] = 1 + causes.indexOf(cause);
  }
}

/** The members whose byte is not 0. */
function readCauses<Cause>(bytes: Uint8Array, at: number, causes: readonly Cause[]) {
  return [...bytes.subarray(at, at + replicasMax + standbysMax)].flatMap((value, replica) =>
    value === 0 ? [] : [{ replica, cause: causes[value - 1] ?? null }],
  );
}

export function statusRuleHolds(bytes: Uint8Array, words: Uint32Array, at: number): boolean {
  const base = at >>> 2;
  const { word } = statusHeader;
  if (words[base + frame.word.size] !== headerSize) return false;
  const kind = bytes[at + statusHeader.at.kind];
  if (kind !== Kind.answer) return kind === Kind.question || kind === Kind.handover;
  const count = bytes[at + statusHeader.at.replicaCount]!;
  if (count < 1 || count > replicasMax || words[base + word.reaches]! >>> count !== 0) return false;
  if (bytes[at + frame.at.replica]! >= count + standbysMax) return false;
  // Ops fit 53 bits.
  for (let field = word.op; field <= word.checkpoint; field += 2) {
    if (words[base + field + 1]! >>> 21 !== 0) return false;
  }
  return bytes[at + statusHeader.at.level] !== 0;
}
