/**
 * What the journal holds after the checkpoint. Until the first checkpoint, that is the whole ledger.
 *
 * Invariants:
 * - The counts are of requested events. Only execution decides which of them create a row, and `inspect` executes
 *   nothing.
 * - An op counts as committed only if this file proves it. In a cluster, a slot may hold an op that a later view has
 *   replaced, so an op number below the commit number is no proof by itself.
 */
import { PrepareRequests } from "../../consensus/log/prepare-requests.ts";
import { messageBodySizeMax } from "../../core/limits.ts";
import { formatCount, formatTable } from "../../formats/terminal/output.ts";
import { Action, operationAction } from "../../ledger/action.ts";
import { framingOf, totalEvents, validateBody } from "../../protocol/body.ts";
import { SectionCursor } from "../../protocol/books/bundle.ts";
import { Envelope } from "../../protocol/books/envelope.ts";
import { mayPostEntries, Operation } from "../../protocol/operations.ts";
import { type DataFileLayout, prepareSlotSize, u128Text } from "../../wal/data-file.ts";
import { type Memory, scratchMemory } from "../../wal/headers.ts";
import type { FileReader, JournalSummary, SuperblockContent } from "../../wal/inspect.ts";
import { prepareHeader } from "../../wire/header.ts";

interface Tally {
  ops: number;
  accountsRequested: number;
  transfersRequested: number;
  /** Of books, with dry runs. Absent if there are none. */
  entriesRequested?: number;
}

export interface JournalContent {
  readonly committed: Tally;
  /** The cluster may have committed these, or may discard them. */
  readonly unconfirmed: Tally;
  /** Ops of the log whose prepare is missing or damaged in this file. */
  readonly opsMissing: number;
  /** Of the last op that was read. Nanoseconds since 1970. */
  readonly lastTimestamp: bigint | null;
}

/** Null if a start would refuse the journal: its log then has no known end. */
export function readJournalContent(
  file: FileReader,
  layout: DataFileLayout,
  superblock: SuperblockContent,
  journal: JournalSummary,
): JournalContent | null {
  if (journal.fatal !== null) return null;
  const memory = { ...scratchMemory(prepareSlotSize), sizeBytes: prepareSlotSize, id: -1 };
  const requests = new PrepareRequests({ timestampDelta: () => 0 });
  const committed = { ops: 0, accountsRequested: 0, transfersRequested: 0 };
  const unconfirmed = { ...committed };
  // A cluster of one executes its whole log at the next start.
  const alone = superblock.format.replicaCount === 1;
  let lastTimestamp: bigint | null = null;
  /** The checksum that the op above names as its parent, and the highest op that its chain proves committed. */
  let parent = "";
  let proven = 0;
  for (let op = journal.opHead; op > journal.checkpointOp; op -= 1) {
    const { slot, prepare } = journal.slots[op % layout.slotCount]!;
    if (prepare?.op !== op) continue;
    if (!file.read(memory.bytes, prepare.size, layout.wholePrepareAt(slot, prepare.size))) continue;
    if (!requests.open(memory)) continue;
    if (prepare.checksum !== parent) proven = 0;
    // The log view's own prepares are never stale.
    const current = prepare.view === superblock.logView;
    proven = Math.max(proven, prepare.commit, current ? journal.commitKnown : 0);
    parent = u128Text(memory.words, prepareHeader.word.parent);
    const { buffer, byteOffset } = memory.bytes;
    lastTimestamp ??= new DataView(buffer, byteOffset).getBigUint64(
      prepareHeader.at.timestamp,
      true,
    );
    count(alone || op <= proven ? committed : unconfirmed, requests, memory);
  }
  const opsMissing = journal.opHead - journal.checkpointOp - committed.ops - unconfirmed.ops;
  return { committed, unconfirmed, opsMissing, lastTimestamp };
}

function countEntries(tally: Tally, request: PrepareRequests, prepare: Memory): void {
  const { operation, bodyAt, bodySize } = request;
  if (framingOf(operation, prepare.bytes, bodyAt, bodySize) === null) return;
  const envelope = new Envelope();
  const sections = new SectionCursor().begin(operation, prepare.words, bodyAt, bodySize);
  while (sections.next()) {
    if (sections.operation === Operation.postEntries && sections.open(envelope, prepare))
      tally.entriesRequested = (tally.entriesRequested ?? 0) + envelope.items;
  }
}

function count(tally: Tally, requests: PrepareRequests, prepare: Memory): void {
  const { bytes } = prepare;
  tally.ops += 1;
  while (requests.next()) {
    const { operation, bodyAt, bodySize } = requests;
    if (mayPostEntries(operation)) countEntries(tally, requests, prepare);
    const action = operationAction[operation];
    if (action !== Action.createAccounts && action !== Action.createTransfers) continue;
    if (validateBody(operation, bytes, bodyAt, bodySize, messageBodySizeMax) !== 0) continue;
    const events = totalEvents(operation, bytes, bodyAt, bodySize);
    if (action === Action.createAccounts) tally.accountsRequested += events;
    else tally.transfersRequested += events;
  }
}

function entriesOf({ committed, unconfirmed }: JournalContent): number {
  return (committed.entriesRequested ?? 0) + (unconfirmed.entriesRequested ?? 0);
}

/** Continues the summary's line about a table; "" if the journal requests nothing for it. */
export function requestedText(content: JournalContent | null, table: string): string {
  if (content === null) return "";
  if (table === "book cells" && entriesOf(content) > 0) {
    return `; entries requested in the journal: ${formatCount(entriesOf(content))}`;
  }
  if (table !== "accounts" && table !== "transfers") return "";
  const field = `${table}Requested` as const;
  const requested = content.committed[field] + content.unconfirmed[field];
  return requested === 0 ? "" : `; ${formatCount(requested)} requested in the journal`;
}

/** A paragraph that begins with an empty line; "" if the log ends at the checkpoint. */
export function journalContentText(content: JournalContent | null): string {
  if (content === null) return "";
  const { committed, unconfirmed, opsMissing, lastTimestamp } = content;
  const hasEntries = entriesOf(content) > 0;
  const row = (name: string, tally: Tally) => {
    const counts = [tally.ops, tally.accountsRequested, tally.transfersRequested];
    if (hasEntries) counts.push(tally.entriesRequested ?? 0);
    return tally.ops === 0 ? [] : [[name, ...counts.map(formatCount)]];
  };
  const rows = [
    ...row("committed", committed),
    ...row("not known to be committed", unconfirmed),
    ...(opsMissing === 0 ? [] : [["missing from this file", formatCount(opsMissing)]]),
  ];
  if (rows.length === 0) return "";
  const head = ["journal after the checkpoint", "ops", "accounts requested", "transfers requested"];
  if (hasEntries) head.push("entries requested");
  const time = lastTimestamp === null ? null : new Date(Number(lastTimestamp / 1_000_000n));
  // An op that the primary logs on its own before any request carries no wall-clock time.
  const last = time === null || time.getTime() === 0 ? "" : `last op at ${time.toISOString()}; `;
  return `\n${formatTable(head, rows)}${last}a requested event that fails or exists creates no row\n`;
}
