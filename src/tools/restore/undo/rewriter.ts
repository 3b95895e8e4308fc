/**
 * Rewrites a log op by op, with two ledgers in step. `before` executes each prepare as it was logged, which tells what
 * its clients were answered. `after` executes the rewritten prepare. The result is an ordinary log: replicas need no
 * rule for it.
 *
 * An event's timestamp follows from its place in the prepare, so no event is deleted. It is changed into one that fails:
 *
 *   a named transfer, and its chain    names an account that does not exist, which uses up its id
 *   a rejection that used up its id    the same
 *   any other rejection, or a retry    gets the id 0, which has no effect
 *
 * Invariants:
 * - Up to the first named transfer, the log is unchanged. So the result does not depend on the base.
 * - With `keepsRejections`, `after` creates only what `before` has created, with the same timestamps.
 * - A pulse is added only where `before` has no hold that is due, or in place of an expiry step. So it expires no other
 *   hold early.
 * - A count (ledger/books/shared/count.ts) is complete no later than it was. So every shared limit begins at its old op.
 */

import { type Position, positionOf, readU64 } from "../../../backup/prepares.ts";
import { writeOwnPrepare } from "../../../consensus/log/own-prepares.ts";
import { PrepareRequests } from "../../../consensus/log/prepare-requests.ts";
import { assert } from "../../../core/assert.ts";
import { headerSize, headerWords, messageSizeMax } from "../../../core/limits.ts";
import { u64ReadNumber, u64WriteNumber, u128Copy } from "../../../core/u128.ts";
import { UserError } from "../../../core/user-error.ts";
import { recordConstants } from "../../../ledger/record-constants.ts";
import { timestampDelta } from "../../../protocol/body.ts";
import { eventsMax, pulseExpiryMax } from "../../../protocol/operations.ts";
import { AccountFlag, TransferFlag } from "../../../protocol/records.ts";
import {
  AccountStatus,
  statusCreated,
  TransferStatus,
  transferStatusTransient,
} from "../../../protocol/status.ts";
import { headerMessageSize, headerOp, type Memory, scratchMemory } from "../../../wal/headers.ts";
import { sealHeader } from "../../../wire/build.ts";
import { expiryRows, isExpiryPulse, noExpiry, writeExpiryRows } from "../../../wire/expiry.ts";
import { frame, prepareHeader } from "../../../wire/header.ts";
import { prepareLevel } from "../../../wire/upgrade.ts";
import { BookRewriter, isRefusal, type RemovedEntries } from "./book-rewriter.ts";
import { divideOp } from "./divide-op.ts";
import type { Findings } from "./findings.ts";
import type { IdSet } from "./id-set.ts";
import { hadEffect } from "./watched-books.ts";
import type { Batch, Ledgers } from "./watched-ledger.ts";

const { recordWords, codeFlagsWord, debitWord, creditWord, ledgerWord } = recordConstants;
const { word } = prepareHeader;

export const Removal = { none: 0, named: 1, linked: 2 } as const;

/** What an op loses. */
export interface Removals {
  /** A `Removal` for each event. */
  readonly events: Uint8Array;
  readonly entries: RemovedEntries;
}

interface RewriterOptions extends Ledgers {
  /** The header of the op at which both ledgers are. */
  readonly start: Uint32Array;
  readonly ids: IdSet;
  /** Otherwise rejected events stay as they are, and may succeed. */
  readonly keepsRejections: boolean;
  readonly findings: Findings;
  /** A prepare of the new log. */
  readonly onWritten: (written: Memory) => void;
  /** Both ledgers have executed an op of the backup. */
  readonly onExecuted: (logged: Memory, removals: Removals) => Promise<void>;
  /** Only `after` has executed a pulse at this time. */
  readonly onPulseAdded: (time: bigint) => Promise<void>;
}

export class Rewriter {
  /** The named transfers and entries that were removed so far. */
  found = 0;
  /** Whether an event was rejected in the first changed op or later. */
  sawRejection = false;
  /** The entries that it has added to open accounts. */
  added = 0;
  readonly books: BookRewriter;
  /** A `Removal` for each event of the op. */
  private readonly removals = new Uint8Array(eventsMax);
  private readonly memory = scratchMemory(messageSizeMax);
  private readonly part = scratchMemory(messageSizeMax);
  private readonly requests: PrepareRequests;
  /** The header of the last prepare that was written. */
  private readonly head = scratchMemory(headerSize);

  constructor(private readonly options: RewriterOptions) {
    const { ids, findings, keepsRejections } = options;
    this.requests = new PrepareRequests(options.after.replay.parts.stateMachine);
    this.books = new BookRewriter(options, ids, this.memory, findings, keepsRejections);
    this.head.words.set(options.start.subarray(0, headerWords));
  }

  get last(): Position {
    return positionOf(this.head.words);
  }

  async rewrite(logged: Memory): Promise<void> {
    const { before, after, onExecuted } = this.options;
    if (this.found > 0) await this.addPulses(logged);
    await before.execute(logged);
    this.memory.bytes.set(logged.bytes);
    for (const batch of before.batches) this.markRemovals(batch);
    this.found += await this.books.findNamed();
    if (this.found > 0) {
      // A copy stops at its first refusal, so a spoiled event would take all later ones with it.
      if (before.hasCopies) {
        throw new UserError(
          "a named transfer is not newer than a move or import into this cluster, which cannot be rewritten; reverse it with a new transfer.",
        );
      }
      for (const batch of before.batches) this.spoil(batch);
      this.settleWindows(logged);
      this.sawRejection ||= before.books.items.some(isRefusal);
      await this.books.adjust(logged);
    }
    after.beginOp();
    await (this.found > 0 ? this.appendInParts(logged) : this.append(this.memory));
    await onExecuted(logged, { events: this.removals, entries: this.books.removedTimes });
  }

  /**
   * Other replies could stop other windows. So a write that has executed leaves its window, and one that was skipped
   * gets a client without a session: the prepare's checksum is no client's id.
   */
  private settleWindows(logged: Memory): void {
    const { requests } = this;
    const { words } = this.memory;
    assert(requests.open(logged), "a committed prepare has a sound table");
    while (requests.next()) {
      const { windowAt, clientAt, previous } = requests;
      if (previous === 0 || this.options.before.executed.has(windowAt))
        words.fill(0, windowAt, windowAt + 2);
      else u128Copy(words, clientAt, logged.words, frame.word.checksum);
    }
  }

  /** Most ops have one part. */
  private async appendInParts(logged: Memory): Promise<void> {
    const { before, after, findings, keepsRejections } = this.options;
    const { books, memory } = this;
    await this.detachStep(logged);
    // Refused entries that now succeed open further accounts, which the logged counts may not reach.
    const repeatsCounts = !keepsRejections && before.books.items.some(({ endsCount }) => endsCount);
    const itemsMax = repeatsCounts
      ? 1
      : (findings.itemsMax.get(headerOp(logged.words, 0)) ?? Number.POSITIVE_INFINITY);
    await books.beforePart(logged, itemsMax);
    const { openers } = books;
    const staysWhole =
      itemsMax === Number.POSITIVE_INFINITY && openers.size === 0 && books.keepsSpans(logged);
    const division = { itemsMax, openers, lastTime: () => this.last.time };
    const parts = staysWhole
      ? [{ part: memory, isAdded: false }]
      : divideOp(logged, memory, this.requests, division, this.part);
    for (const { part, isAdded } of parts) {
      const first = after.books.items.length;
      await this.append(part);
      // The items of both ledgers are compared by their positions.
      if (isAdded) this.added += after.books.items.splice(first).filter(hadEffect).length;
      if (repeatsCounts) await this.repeatCount(logged, part, first);
      await books.afterPart(logged, first);
      await books.beforePart(logged, itemsMax);
    }
  }

  /**
   * If the part was the count that ended in `before`, repeats it until it ends in `after` too. The repetitions share its
   * time, which only a log that is dropped may do. @param index - Of the part's item.
   */
  private async repeatCount(logged: Memory, part: Memory, index: number): Promise<void> {
    const { items } = this.options.after.books;
    if (items.length === index || !this.options.before.books.items[index]!.endsCount) return;
    while (hadEffect(items[index]!) && !items[index]!.endsCount) {
      items.pop();
      u128Copy(part.words, word.client, logged.words, frame.word.checksum);
      await this.append(part);
    }
  }

  /**
   * Moves the op's expiry step into a pulse with the same times and rows. The op then has all rows for its requests, and
   * an overdue hold that only `after` has cannot make it skip entries that were booked.
   */
  private async detachStep(logged: Memory): Promise<void> {
    if (isExpiryPulse(logged.bytes)) return;
    writeExpiryRows(this.memory.bytes, noExpiry);
    const rows = expiryRows(logged.bytes);
    if (rows <= 0) return;
    const cutoff = this.cutoffOf(logged);
    if (this.options.after.wantsPulse(cutoff))
      await this.appendPulse(cutoff + BigInt(pulseExpiryMax), rows);
  }

  private cutoffOf(prepare: Memory): bigint {
    const cutoff = new Uint32Array(2);
    assert(this.requests.open(prepare), "a committed prepare has a sound table");
    this.requests.copyCutoff(cutoff);
    return readU64(cutoff, 0);
  }

  private markRemovals({ ofTransfers, at, first, count }: Batch): void {
    const { before, ids } = this.options;
    const { removals } = this;
    const { words } = this.memory;
    removals.fill(Removal.none, first, first + count);
    if (!ofTransfers) return;
    let chain = first;
    let isNamed = false;
    for (let event = first; event < first + count; event += 1, at += recordWords) {
      if (before.statuses[event] === statusCreated && ids.has(words, at)) {
        removals[event] = Removal.named;
        isNamed = true;
        this.found += 1;
      }
      if (((words[at + codeFlagsWord]! >>> 16) & TransferFlag.linked) !== 0) continue;
      for (; isNamed && chain <= event; chain += 1) removals[chain] ||= Removal.linked;
      chain = event + 1;
      isNamed = false;
    }
  }

  /** A chain is removed or rejected as a whole, so clearing `linked` affects no event that stays. */
  private spoil({ ofTransfers, at, first, count }: Batch): void {
    const { before, keepsRejections } = this.options;
    const { words } = this.memory;
    // The first event decides whether its whole batch is imported, so this flag and the timestamp stay.
    const imported = (ofTransfers ? TransferFlag : AccountFlag).imported << 16;
    for (let event = first; event < first + count; event += 1, at += recordWords) {
      const status = before.statuses[event]!;
      const wasCreated = status === statusCreated;
      this.sawRejection ||= isRejection(ofTransfers, status);
      if (wasCreated ? this.removals[event] === Removal.none : !keepsRejections) continue;
      const usesId = wasCreated || (ofTransfers && transferStatusTransient[status] === 1);
      words.fill(0, usesId ? at + debitWord : at, at + codeFlagsWord);
      words[at + codeFlagsWord] = (words[at + codeFlagsWord]! & imported) | 1;
      if (!usesId) continue;
      // The logged prepare's checksum covers the ids of all accounts so far, so it is none of them.
      u128Copy(words, at + debitWord, words, frame.word.checksum);
      words[at + creditWord] = 1;
      words[at + ledgerWord] = 1;
    }
  }

  /** A hold that has lost its post or void must expire on time, but the cluster had no reason to log a pulse for it. */
  private async addPulses(next: Memory): Promise<void> {
    const { before, after, onPulseAdded } = this.options;
    if (!after.wantsPulse(readU64(next.words, word.timestamp))) return;
    const latest = this.timeBefore(next);
    while (after.wantsPulse(latest)) {
      let time = this.last.time + 1n + BigInt(pulseExpiryMax);
      for (let due = latest; time < due;) {
        const middle = (time + due) / 2n;
        if (after.wantsPulse(middle)) due = middle;
        else time = middle + 1n;
      }
      if (time > latest || before.wantsPulse(time)) return;
      after.beginOp();
      await this.appendPulse(time, noExpiry);
      await onPulseAdded(time);
    }
  }

  /** The latest timestamp that the op before this prepare may have. */
  private timeBefore(prepare: Memory): bigint {
    const { requests } = this;
    if (expiryRows(prepare.bytes) > 0) return this.cutoffOf(prepare) - 1n;
    assert(requests.open(prepare) && requests.next(), "a committed prepare has a request");
    const { operation, bodyAt, bodySize, timestamp } = requests;
    return (
      readU64(timestamp, 0) - BigInt(1 + timestampDelta(operation, prepare.bytes, bodyAt, bodySize))
    );
  }

  private appendPulse(time: bigint, stepRows: number): Promise<void> {
    const { bytes, words } = this.head;
    const fields = {
      cluster: words.subarray(frame.word.cluster),
      view: words[frame.word.view]!,
      replica: bytes[frame.at.replica]!,
      op: headerOp(words, 0) + 1,
      commit: u64ReadNumber(words, word.commit) + 1,
      level: prepareLevel(words, 0),
      timestamp: new Uint32Array(BigUint64Array.of(time).buffer),
      parent: words,
      checkpointId: words.subarray(word.checkpointId),
    };
    writeOwnPrepare(this.part, fields, null, stepRows);
    return this.append(this.part);
  }

  /** Links a prepare to the new log and its checkpoints, and executes it. */
  private async append({ bytes, words }: Memory): Promise<void> {
    const { after, onWritten } = this.options;
    if (this.found > 0) {
      const op = headerOp(this.head.words, 0) + 1;
      const opsAdded = op - headerOp(words, 0);
      u64WriteNumber(words, word.commit, u64ReadNumber(words, word.commit) + opsAdded);
      u64WriteNumber(words, word.op, op);
      u128Copy(words, word.parent, this.head.words, frame.word.checksum);
      words.set(after.replay.nextCheckpointId(), word.checkpointId);
      sealHeader(bytes, words, 0);
    }
    this.head.words.set(words.subarray(0, headerWords));
    const written = { bytes: bytes.subarray(0, headerMessageSize(words, 0)), words };
    await after.executePart(written);
    onWritten(written);
  }
}

/** Whether the client was told that the event is not in the ledger. */
export function isRejection(ofTransfers: boolean, status: number): boolean {
  return (
    status !== statusCreated && status !== (ofTransfers ? TransferStatus : AccountStatus).exists
  );
}
