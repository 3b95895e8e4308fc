/** The topics of `inspect`: each as an object for programs and as text for people. */

import { lossRemedy } from "../../core/data-file-error.ts";
import { blockSize } from "../../core/limits.ts";
import {
  formatBytes,
  formatCount,
  formatFacts,
  formatTable,
} from "../../formats/terminal/output.ts";
import { memberText } from "../../formats/terminal/values.ts";
import { Operation } from "../../protocol/operations.ts";
import { releaseText } from "../../protocol/release.ts";
import type { DerivedReport } from "../../server/at-rest/derived/check.ts";
import type { SumsAndTotals } from "../../server/at-rest/derived/totals.ts";
import type { GridContent } from "../../server/at-rest/grid.ts";
import type { IntegrityReport } from "../../storage/checkpoint/integrity-check.ts";
import { rootIsEmpty } from "../../storage/checkpoint/root.ts";
import type { DamagedBlock } from "../../storage/options.ts";
import type { DataFileLayout } from "../../wal/data-file.ts";
import type {
  Damage,
  HeaderSummary,
  JournalSummary,
  SuperblockContent,
  SuperblockSummary,
} from "../../wal/inspect.ts";
import { Refusal, refusalText } from "../../wal/refusal.ts";
import { retiredText } from "../../wal/retirement.ts";
import { refusalCauses } from "../../wire/status-message.ts";
import { type JournalContent, journalContentText, requestedText } from "./journal-content.ts";
import { fileLevels, levelFacts, levelNeededFor, opensWithFact, raiseFacts } from "./levels.ts";
import type { RepliesAtRest } from "./replies.ts";
import { noCheckpoint } from "./tables.ts";

export interface View {
  readonly json: unknown;
  readonly text: string;
}

/** Formats a user-chosen 128-bit id in decimal, as it is given to `format`. */
function decimal(words: Uint32Array): string {
  let value = 0n;
  for (let word = 3; word >= 0; word -= 1) value = (value << 32n) | BigInt(words[word]!);
  return value.toString();
}

/** The error of every start, if the file was refused. Otherwise null. */
export function refusalOf({ refusal }: SuperblockContent): string | null {
  return refusal === Refusal.none ? null : refusalText(refusal);
}

function refusalName(refusal: Refusal): string | null {
  return refusal === Refusal.none ? null : (refusalCauses[refusal - 1] ?? "contradicted");
}

function superblockJson(content: SuperblockContent): unknown {
  const { checkpointHeader: _header, storageRoot: _root, format, ...rest } = content;
  return {
    ...rest,
    cluster: decimal(format.cluster),
    format: { ...format, cluster: decimal(format.cluster), formatVersion: content.fileVersion },
    release: releaseText(content.release),
    refusal: refusalName(content.refusal),
    refusalText: refusalOf(content),
  };
}

function identityFacts(content: SuperblockContent): [string, string][] {
  const { format, history, retirement } = content;
  const retired: [string, string][] =
    retirement === null ? [] : [["retired", retiredText(retirement)]];
  const restored: [string, string][] =
    history === null ? [] : [["history", `${history}, from a restore`]];
  return [
    ["cluster", decimal(format.cluster)],
    ...restored,
    ...retired,
    ["replica", memberText(format.replica, format.replicaCount)],
    [
      "format",
      `version ${content.fileVersion}, ${formatCount(format.slotCount)} journal slots, ` +
        `a checkpoint every ${format.checkpointInterval} ops, ${formatCount(format.clientsMax)} sessions`,
    ],
    ["checkpoint", `op ${content.checkpointOp}, id ${content.checkpointId}`],
  ];
}

// ------------------------------------------------------------------------------------- superblock

export function superblockView(superblock: SuperblockSummary): View {
  // The state texts are written to follow "copy 2 …". Strip the leading verb for the table column.
  const summaries = superblock.copies.map((copy) => {
    return { ...copy, state: copy.state.replace(/^(is|has a|has) /, "") };
  });
  const rows = summaries.map((copy) => [
    `copy ${copy.copy}`,
    copy.state,
    copy.sequence === null ? "" : String(copy.sequence),
    copy.checksum ?? "",
  ]);
  const copies = formatTable(["superblock", "state", "sequence", "checksum"], rows);
  const { current } = superblock;
  const json = {
    error: superblock.error,
    copies: summaries,
    current: current === null ? null : superblockJson(current),
    damaged: superblock.damaged,
  };
  if (current === null) return { json, text: copies };
  const facts = formatFacts([
    ["sequence", String(current.sequence)],
    ...identityFacts(current),
    ["level", `${current.checkpointLevel} at the checkpoint`],
    opensWithFact(levelNeededFor(current)),
    ["parent", current.parentCheckpointId],
    ["grandparent", current.grandparentCheckpointId],
    ["view", `${current.view} (log view ${current.logView})`],
    ["committed", `op ${current.commitMax} or later`],
    ["written by", `release ${releaseText(current.release)}`],
    ...stateFacts(current),
    ...startFacts(refusalOf(current)),
  ]);
  return { json, text: `${copies}\n${facts}` };
}

/** Blocks may be missing: the replica was stopped during a state sync. */
export function isSyncing({ syncOpMax }: SuperblockContent): boolean {
  return syncOpMax > 0;
}

/** Unusual states: an unfinished state sync or recovery. */
function stateFacts({ syncOpMin, syncOpMax, recovering }: SuperblockContent): [string, string][] {
  const facts: [string, string][] = [];
  if (syncOpMax > 0) {
    const ops = `ops ${syncOpMin} to ${syncOpMax}`;
    facts.push([
      "state sync",
      `not complete: blocks of ${ops} may be missing; the next start fetches them from the other replicas`,
    ]);
  }
  if (recovering) facts.push(["recovering", "replaces a lost file: does not vote yet"]);
  return facts;
}

// -------------------------------------------------------------------------------------------- wal

const operationNames = new Map<number, string>(
  Object.entries(Operation).map(([name, number]) => [number, name]),
);

function operationName(operation: number): string {
  return operationNames.get(operation) ?? String(operation);
}

function logText({ checkpointOp, opHead }: JournalSummary): string {
  switch (opHead - checkpointOp) {
    case 0:
      return `ends at the checkpoint, op ${checkpointOp}`;
    case 1:
      return `op ${opHead} follows the checkpoint`;
    default:
      return `ops ${checkpointOp + 1} to ${opHead} follow the checkpoint`;
  }
}

function journalFacts(journal: JournalSummary, refusal: string | null): [string, string][] {
  const facts: [string, string][] = [];
  // If a start would refuse, the log has no known end.
  if (journal.fatal === null) facts.push(["log", logText(journal)]);
  facts.push(["committed", `op ${journal.commitKnown} or later`]);
  if (journal.headUncertain) facts.push(["head", "uncertain: a newer op may have been lost"]);
  facts.push(...startFacts(refusal ?? journal.fatal, journal.doubt));
  for (const note of journal.notes) facts.push(["note", note]);
  return facts;
}

/** @param fatal - Why a start would refuse, or null. @param doubt - See `JournalSummary`. */
function startFacts(fatal: string | null, doubt: string | null = null): [string, string][] {
  if (fatal !== null) return [["start", `would refuse: ${fatal}`]];
  return doubt === null ? [] : [["start", doubt]];
}

export function journalView(
  journal: JournalSummary,
  content: JournalContent | null,
  refusal: string | null = null,
): View {
  const used = journal.slots.filter((slot) => slot.prepare !== null || slot.header !== null);
  const headerOf = (slot: (typeof used)[number]): HeaderSummary => (slot.prepare ?? slot.header)!;
  const rows = [...used]
    .sort((a, b) => headerOf(a).op - headerOf(b).op)
    .map((slot) => {
      const header = headerOf(slot);
      return [
        String(header.op),
        String(slot.slot),
        slot.decision,
        operationName(header.operation),
        formatCount(header.size),
        String(header.view),
        String(header.commit),
        header.checksum,
      ];
    });
  const head = ["op", "slot", "state", "operation", "bytes", "view", "commit", "checksum"];
  const empty = journal.slots.length - used.length;
  const text =
    formatFacts(journalFacts(journal, refusal)) +
    journalContentText(content) +
    (rows.length === 0 ? "" : `\n${formatTable(head, rows)}`) +
    (empty === 0
      ? ""
      : `${formatCount(empty)} of ${formatCount(journal.slots.length)} slots empty\n`);
  const headerJson = (header: HeaderSummary | null): unknown =>
    header === null ? null : { ...header, operation: operationName(header.operation) };
  const slots = journal.slots.map((slot) => {
    return { ...slot, header: headerJson(slot.header), prepare: headerJson(slot.prepare) };
  });
  return { json: { ...journal, content, slots }, text };
}

// ---------------------------------------------------------------------------------------- replies

export function repliesView(replies: RepliesAtRest): View {
  const used = replies.slots.filter((slot) => slot.state !== "empty");
  const rows = used.map((slot) => [
    String(slot.slot),
    slot.state,
    slot.client ?? "",
    slot.op === null ? "" : String(slot.op),
    slot.request === null ? "" : String(slot.request),
    slot.size === null ? "" : formatCount(slot.size),
  ]);
  const text =
    (rows.length === 0
      ? ""
      : formatTable(["slot", "state", "client", "op", "request", "bytes"], rows)) +
    `${used.length} of ${replies.slots.length} reply slots used\n` +
    (replies.fatal === null ? "" : formatFacts(startFacts(replies.fatal)));
  return { json: replies, text };
}

// ------------------------------------------------------------------------------------------- grid

export function gridView(grid: GridContent): View {
  const { summary, digest } = grid;
  const facts = formatFacts([
    ["checkpoint", digest === null ? "none yet" : `op ${summary.checkpointOp}, digest ${digest}`],
    ["blocks", gridBlocks(grid)],
    [
      "page blocks",
      `${formatCount(summary.pageBlocks)} with ${formatCount(summary.pagesLive)} pages`,
    ],
  ]);
  const rows = summary.tables.map((table) => [
    table.name,
    formatCount(table.rows),
    table.blocks === 0 ? "" : formatCount(table.blocks),
  ]);
  return {
    json: gridJson(grid),
    text:
      (summary.checkpointOp === 0 ? `${noCheckpoint}\n` : "") +
      `${facts}\n${formatTable(["table", "rows", "full blocks"], rows)}`,
  };
}

function gridBlocks({ summary }: GridContent): string {
  const used = summary.blocksAcquired - summary.blocksReleased;
  if (summary.blocksHigh === 0) return "no blocks in use";
  return (
    `${formatCount(used)} blocks in use (${formatBytes(used * blockSize)}), ` +
    `${formatCount(summary.blocksReleased)} to be freed, ${formatCount(summary.blocksHigh)} in the file`
  );
}

/** Omits the counters of a running engine, which are zero here. */
function gridJson({ digest, summary }: GridContent): unknown {
  const { checkpointOp, blocksAcquired, blocksReleased, blocksHigh } = summary;
  const { pageBlocks, pagesLive, tables } = summary;
  return {
    digest,
    checkpointOp,
    blockSize,
    blocksInUse: blocksAcquired - blocksReleased,
    blocksToBeFreed: blocksReleased,
    blocksInFile: blocksHigh,
    pageBlocks,
    pagesLive,
    tables,
  };
}

// -------------------------------------------------------------------------------- summary, damage

interface Everything {
  readonly path: string;
  readonly sizeBytes: number;
  readonly superblock: SuperblockContent;
  readonly layout: DataFileLayout;
  readonly journal: JournalSummary;
  readonly content: JournalContent | null;
  readonly replies: RepliesAtRest;
  readonly grid: GridContent | string;
  readonly damaged: readonly Damage[];
}

export function summaryView(all: Everything): View {
  const { grid, damaged } = all;
  const used = all.replies.slots.filter((slot) => slot.state !== "empty").length;
  const gridFacts: [string, string][] =
    typeof grid === "string"
      ? [["grid", gridFault(grid, all.superblock)]]
      : [
          ["grid", gridBlocks(grid)],
          ...grid.summary.tables.map((table): [string, string] => [
            table.name,
            `${formatCount(table.rows)} rows at the checkpoint${requestedText(all.content, table.name)}`,
          ]),
        ];
  const levels = fileLevels(all.superblock, all.journal);
  const facts = formatFacts([
    ["file", `${all.path}, ${formatBytes(all.sizeBytes)}`],
    ...identityFacts(all.superblock),
    ...levelFacts(levels),
    ...raiseFacts(levels, all.superblock),
    ...stateFacts(all.superblock),
    ...journalFacts(all.journal, refusalOf(all.superblock)),
    ["replies", `${used} of ${all.replies.slots.length} slots used`],
    ...startFacts(all.replies.fatal),
    ...gridFacts,
  ]);
  return {
    json: {
      path: all.path,
      sizeBytes: all.sizeBytes,
      superblock: superblockJson(all.superblock),
      levels,
      journal: {
        checkpointOp: all.journal.checkpointOp,
        opHead: all.journal.opHead,
        commitKnown: all.journal.commitKnown,
        fatal: all.journal.fatal,
        doubt: all.journal.doubt,
        notes: all.journal.notes,
        content: all.content,
      },
      repliesUsed: used,
      grid: typeof grid === "string" ? { error: grid } : gridJson(grid),
      damaged,
    },
    text:
      facts +
      (all.journal.checkpointOp === 0 ? noCheckpoint : "") +
      journalContentText(all.content) +
      damageText(damaged, all.superblock),
  };
}

/** Why the grid cannot be opened. */
export function gridFault(fault: string, superblock: SuperblockContent): string {
  return isSyncing(superblock)
    ? `is not complete yet, since a state sync is under way: ${fault}`
    : `cannot be opened: ${fault}`;
}

/** The name that the data file layout gives to such a place. */
const replyPlace = "client reply slot";

/**
 * Lists every damaged place and its consequence; "" if nothing is damaged.
 * @param superblock - Null when the file does not say how many replicas its cluster has.
 */
export function damageText(
  damaged: readonly Damage[],
  superblock: SuperblockContent | null,
): string {
  if (damaged.length === 0) return "";
  const others = superblock !== null && superblock.format.replicaCount > 1;
  const consequence = ({ place, serious }: Damage): string => {
    if (!serious) return "repaired at the next start";
    if (others) return "repaired from the other replicas";
    return place.startsWith(replyPlace) ? "a stored reply is lost" : "data may be lost";
  };
  const rows = damaged.map((damage) => [
    damage.place,
    String(damage.offset),
    damage.what,
    damage.consequence ?? consequence(damage),
  ]);
  return `\nDAMAGE\n${formatTable(["place", "byte offset", "what", "consequence"], rows)}`;
}

export function blockDamage(layout: DataFileLayout, block: DamagedBlock): Damage {
  const offset = layout.blockAt(block.address);
  return { place: block.name, offset, what: block.reason, serious: true };
}

/**
 * @param fatal - Why a start would refuse because of damage outside the grid, or null.
 * @param missing - What a state sync has yet to fetch.
 * @param doubt - See `JournalSummary`.
 */
export function integrityView(
  superblock: SuperblockContent,
  fatal: string | null,
  grid: IntegrityReport,
  damaged: readonly Damage[],
  missing: readonly Damage[],
  derived: DerivedReport | string | null = null,
  doubt: string | null = null,
): View & { readonly intact: boolean } {
  const problems = isSyncing(superblock) ? [] : [...grid.problems, ...derivedProblems(derived)];
  const report = typeof derived === "string" ? null : derived;
  const places = damaged.length + problems.length;
  const intact = places === 0 && fatal === null;
  // A start reads the superblock first.
  const { retirement } = superblock;
  const startError = (retirement && retiredText(retirement)) ?? refusalOf(superblock) ?? fatal;
  // The checkpoint may be from another release, so nothing is known to be damaged.
  const unread = places > 0 && damaged.length === 0 && grid.blocksInUse === 0;
  const facts = formatFacts([
    ["checked", "superblock, journal, client replies"],
    [
      "grid",
      `${formatCount(grid.blocksRead)} blocks of rows and pages read, ${formatCount(grid.blocksInUse)} in use`,
    ],
    ...(report === null ? [] : derivedFacts(report)),
    ...(rootIsEmpty(superblock.storageRoot) ? [journalOnlyFact] : []),
    ...problems.map((problem): [string, string] => [
      unread ? "not read" : "contradiction",
      problem,
    ]),
    ...stateFacts(superblock),
    ...startFacts(startError, doubt),
    ...aloneFacts(superblock, startError, damaged),
    [
      "result",
      intact ? intactText(missing.length, report) : unread ? unreadText : damagedPlaces(places),
    ],
  ]);
  return {
    json: {
      intact,
      checkpointOp: grid.checkpointOp,
      blocksRead: grid.blocksRead,
      blocksInUse: grid.blocksInUse,
      idsChecked: report?.ids?.ids ?? null,
      balancesChecked: report?.balances?.accounts ?? null,
      damaged,
      missing,
      problems,
      startWouldRefuse: startError,
      doubt,
    },
    text: facts + damageText(damaged, superblock) + missingText(missing),
    intact,
  };
}

const journalOnlyFact: [string, string] = [
  "balances",
  "none are stored yet, nor are ids; a start computes them from the journal",
];

function derivedFacts({ ids, balances, totals }: DerivedReport): [string, string][] {
  const skipped = "not checked; leave out --quick";
  const compared = (accounts: number, transfers: number): string =>
    `${formatCount(accounts)} accounts compared with their ${formatCount(transfers)} transfers`;
  return [
    [
      "ids",
      ids === null ? skipped : `${formatCount(ids.ids)} ids and keys compared with their indexes`,
    ],
    ["balances", balances === null ? skipped : compared(balances.accounts, balances.transfers)],
    ...(totals === null ? [] : totalsFacts(totals)),
  ];
}

function totalsFacts(totals: SumsAndTotals): [string, string][] {
  const { complete, groups, accounts, shared } = totals;
  const compared = `${formatCount(groups)} groups compared with their ${formatCount(accounts)} accounts`;
  const facts: [string, string][] = [
    ["totals", complete ? compared : "not compared; they were still being built at the checkpoint"],
  ];
  if (shared.sums > 0)
    facts.push(["shared limits", `${formatCount(shared.sums)} sums compared with their accounts`]);
  return facts;
}

const bug = "this is a bug; keep a copy of the data file.";

function derivedProblems(derived: DerivedReport | string | null): string[] {
  if (derived === null || typeof derived === "string") return derived === null ? [] : [derived];
  const { ids, balances, totals } = derived;
  const faults = [...(ids?.faults ?? []), ...(balances?.faults ?? [])];
  const sentences = faults.map((fault) => `${fault}: ${bug}`);
  return totals === null ? sentences : [...sentences, ...totalsProblems(totals)];
}

function totalsProblems(totals: SumsAndTotals): string[] {
  const ofGroups = totals.wrong.map(
    ({ book, currency, prefix }) =>
      `the totals of ${JSON.stringify(prefix)} (book ${book}, currency ${currency + 1}) differ from its accounts: ${bug}`,
  );
  const ofSums = totals.shared.wrong.map(({ book, branch }) =>
    branch === ""
      ? `the sum of a shared limit has amounts, but no accounts: ${bug}`
      : `the sum of ${JSON.stringify(branch)} (book ${book}) differs from its accounts: ${bug}`,
  );
  const ofParents = totals.orphans.map(
    (name) => `the names above the account ${JSON.stringify(name)} do not count it: ${bug}`,
  );
  return [...ofGroups, ...ofSums, ...ofParents];
}

/** What damage means where no other replica can repair it. */
function aloneFacts(
  { format }: SuperblockContent,
  fatal: string | null,
  damaged: readonly Damage[],
): [string, string][] {
  const isOpen = damaged.some(({ serious, consequence }) => serious && consequence === undefined);
  if (format.replicaCount > 1 || fatal !== null || !isOpen) return [];
  const sentence = `may refuse, or stop later when it reads the damaged data: ${lossRemedy(1)}`;
  return [["start", sentence]];
}

const unreadText = "nothing is known to be damaged, but the checkpoint cannot be checked";

function intactText(missing: number, report: DerivedReport | null): string {
  if (report?.ids === null || report?.balances === null) return "all that was checked is intact";
  if (missing === 0) return "everything is intact";
  return `nothing is damaged; ${missing === 1 ? "1 block is" : `${formatCount(missing)} blocks are`} not fetched yet`;
}

function missingText(missing: readonly Damage[]): string {
  if (missing.length === 0) return "";
  const rows = missing.map(({ place, offset, what }) => [place, String(offset), what]);
  return `\nMISSING\n${formatTable(["place", "byte offset", "contents"], rows)}`;
}

function damagedPlaces(places: number): string {
  switch (places) {
    case 0:
      return "no damage found, but the parts of the file do not belong together";
    case 1:
      return "1 place is damaged";
    default:
      return `${formatCount(places)} places are damaged`;
  }
}
