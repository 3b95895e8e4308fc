/**
 * Counts and times a replica's requests, commits and journal writes. This is the only part of the metrics that runs on
 * the hot path: a few clock readings per request and per op, none per event, and no allocation except for books.
 *
 * One meter serves all the servers of a process, so its figures survive a state sync.
 *
 * Invariant: an end is recorded only against its own start. A request or op that was begun by another primary, or in
 * another view, is not timed.
 */

import type { Message } from "../../bus/message-pool.ts";
import { operationOf } from "../../consensus/clients/request-queue.ts";
import type { Meter } from "../../consensus/meter.ts";
import { clientsMaxLimit, headerSize, pipelinePrepareMax } from "../../core/limits.ts";
import { wordRange } from "../../core/u128.ts";
import type { Time } from "../../io/io.ts";
import { SectionCursor } from "../../protocol/books/bundle.ts";
import { Envelope } from "../../protocol/books/envelope.ts";
import { multiBatchElementsTotal } from "../../protocol/multi-batch.ts";
import {
  isOfBooks,
  mayPostEntries,
  Operation,
  operationEventSize,
  operationMultiBatch,
} from "../../protocol/operations.ts";
import { LatencyHistogram } from "../../service/metrics/latency-histogram.ts";
import { journalWritesMax } from "../../wal/journal.ts";
import { frame, replyHeader } from "../../wire/header.ts";
import { laneIndex, laneIndexes } from "../../wire/window.ts";
import { EntryCounts } from "./entry-counts.ts";

/** The values of the label `operation`. Older clients, copies and bundles use other numbers for the same operations. */
const numbersByName = {
  create_accounts: [
    Operation.createAccounts,
    Operation.createAccountsSparse,
    Operation.createAccountsUnbatched,
    Operation.copyAccounts,
  ],
  create_transfers: [
    Operation.createTransfers,
    Operation.createTransfersSparse,
    Operation.createTransfersUnbatched,
    Operation.copyTransfers,
  ],
  lookup_accounts: [Operation.lookupAccounts, Operation.lookupAccountsUnbatched],
  lookup_transfers: [Operation.lookupTransfers, Operation.lookupTransfersUnbatched],
  get_account_transfers: [Operation.getAccountTransfers, Operation.getAccountTransfersUnbatched],
  get_account_balances: [Operation.getAccountBalances, Operation.getAccountBalancesUnbatched],
  query_accounts: [Operation.queryAccounts, Operation.queryAccountsUnbatched],
  query_transfers: [Operation.queryTransfers, Operation.queryTransfersUnbatched],
  get_change_events: [Operation.getChangeEvents],
  post_entries: [Operation.postEntries, Operation.writeBundle],
  change_book: [Operation.changeBook],
  read_book: [Operation.readBook, Operation.readBundle],
  read_feed: [Operation.readFeed],
  register: [Operation.register],
  noop: [Operation.noop],
};

export class OperationFigures {
  requests = 0;
  events = 0;
  readonly latency = new LatencyHistogram();

  /** @param hasEvents - False for the operations that manage a session, which are counted but not timed. */
  constructor(
    readonly name: string,
    readonly hasEvents: boolean,
  ) {}
}

const notStarted = -1;

export class ReplicaMeter implements Meter {
  readonly operations: OperationFigures[] = [];
  readonly commitLatency = new LatencyHistogram();
  readonly journalLatency = new LatencyHistogram();
  readonly entries = new EntryCounts();
  viewChanges = 0;
  private readonly byNumber = new Array<OperationFigures | null>(256).fill(null);
  /** By place: a session's slot and a lane. The checksum's first word identifies the request. */
  private readonly requestedNs = new Float64Array(clientsMaxLimit * laneIndexes).fill(notStarted);
  private readonly requestChecksums = new Uint32Array(clientsMaxLimit * laneIndexes);
  /** By op modulo the length of the pipeline. */
  private readonly preparedNs = new Float64Array(pipelinePrepareMax);
  private readonly preparedOps = new Float64Array(pipelinePrepareMax).fill(notStarted);
  private readonly preparedViews = new Float64Array(pipelinePrepareMax);
  private readonly writeStartedNs = new Float64Array(journalWritesMax);
  private readonly sections = new SectionCursor();
  private readonly envelope = new Envelope();
  private readonly clock = new Uint32Array(2);

  constructor(private readonly time: Pick<Time, "monotonicNs">) {
    for (const [name, numbers] of Object.entries(numbersByName)) {
      const figures = new OperationFigures(name, operationEventSize[numbers[0]!] !== 0);
      this.operations.push(figures);
      for (const number of numbers) this.byNumber[number] = figures;
    }
  }

  requested(request: Message, slot: number): void {
    const operation = operationOf(request);
    const figures = this.byNumber[operation];
    if (figures === null) return;
    figures.requests += 1;
    if (!figures.hasEvents) return;
    const bodySize = request.words[frame.word.size]! - headerSize;
    const eventSize = operationEventSize[operation]!;
    const place = slot * laneIndexes + laneIndex(request.words);
    if (isOfBooks(operation)) {
      this.countItems(request, bodySize, place);
    } else if (operationMultiBatch[operation] === 1) {
      figures.events += multiBatchElementsTotal(request.bytes, headerSize, bodySize, eventSize);
    } else {
      figures.events += bodySize / eventSize;
    }
    if (slot === -1) return;
    this.requestedNs[place] = this.nowNs();
    this.requestChecksums[place] = request.words[frame.word.checksum]!;
  }

  private countItems(request: Message, bodySize: number, place: number): void {
    const { envelope, entries } = this;
    const operation = operationOf(request);
    const sections = this.sections.begin(operation, request.words, headerSize, bodySize);
    if (mayPostEntries(operation)) entries.begin(place);
    while (sections.next() && sections.open(envelope, request)) {
      this.byNumber[sections.operation]!.events += envelope.items;
      if (sections.operation === Operation.postEntries)
        entries.requested(envelope, sections.index, place);
    }
  }

  replied(reply: Message, slot: number): void {
    if (slot === -1) return;
    const checksum = reply.words[replyHeader.word.requestChecksum];
    const operation = reply.bytes[replyHeader.at.operation]!;
    for (let place = slot * laneIndexes; place < (slot + 1) * laneIndexes; place += 1) {
      const startNs = this.requestedNs[place]!;
      if (startNs === notStarted || this.requestChecksums[place] !== checksum) continue;
      this.requestedNs[place] = notStarted;
      this.byNumber[operation]?.latency.record(this.nowNs() - startNs);
      if (mayPostEntries(operation)) this.entries.replied(operation, reply, place);
      return;
    }
  }

  prepared(op: number, view: number): void {
    const at = op % pipelinePrepareMax;
    this.preparedNs[at] = this.nowNs();
    this.preparedOps[at] = op;
    this.preparedViews[at] = view;
  }

  committed(op: number, view: number): void {
    const at = op % pipelinePrepareMax;
    if (this.preparedOps[at] !== op || this.preparedViews[at] !== view) return;
    this.commitLatency.record(this.nowNs() - this.preparedNs[at]!);
  }

  viewEntered(): void {
    this.viewChanges += 1;
  }

  writeStarted(write: number): void {
    this.writeStartedNs[write] = this.nowNs();
  }

  writeEnded(write: number): void {
    this.journalLatency.record(this.nowNs() - this.writeStartedNs[write]!);
  }

  /** Rounded once the machine has run for 104 days, but by less than a microsecond in a century. */
  private nowNs(): number {
    const { clock } = this;
    this.time.monotonicNs(clock, 0);
    return clock[1]! * wordRange + clock[0]!;
  }
}
