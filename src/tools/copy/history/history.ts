/**
 * Reads transfers and expiries in the order of time.
 *
 * Change events list both, but cost the server much more than a query of transfers: it also fetches balances and
 * accounts, and fills its row cache with them. So this queries transfers, and asks for change events only in the gaps
 * between their timestamps. A gap needs no request if no hold could have expired by then. Where too many gaps remain,
 * reading change events throughout is cheaper.
 */
import type { Memory } from "../../../client/fields.ts";
import { callRaw } from "../../../client/raw-results.ts";
import { ChangeEventType, TransferFlags } from "../../../client/records.ts";
import { changeEventRecord, transferRecord } from "../../../protocol/records.ts";
import {
  copyPage,
  newPage,
  type Page,
  partOf,
  recordSize,
  recordWords,
  timestampOf,
} from "./page.ts";
import { eventsToKeep, pages, type Range, type Source, type TimeFilter } from "./snapshot.ts";

/** Per page of transfers. More requests would cost more than the page's change events. */
const gapsMax = 32;
/** Pages of change events before the next attempt with transfers. */
const eventPagesMax = 100;
/** An expiry's timestamp may precede the end of its timeout by the length of a pulse, 8,190. Nanoseconds. */
const pulseSlackNs = 1_000_000n;

interface Gap extends TimeFilter {
  /** The row after it. */
  readonly row: number;
}

export function historyPages(source: Source, range: Range): AsyncGenerator<Page> {
  const history = new History(source, range);
  return pages((filter) => history.read(filter), range);
}

class History {
  /** No expiry is earlier. The holds before the range are unknown. */
  private expiryMin: bigint;
  private eventPagesLeft = 0;

  constructor(
    private readonly source: Source,
    { since, until }: Range,
  ) {
    this.expiryMin = since === 0n ? until + 1n : 0n;
  }

  /** The first rows of the filter's range; none only if it has none. Each call must continue after the last. */
  async read(filter: TimeFilter): Promise<Page> {
    if (this.eventPagesLeft > 0) {
      this.eventPagesLeft -= 1;
      return this.events(filter);
    }
    const page = await callRaw((raw) => this.source.queryTransfers(filter, raw), copyPage);
    // Expiries may follow the last transfer.
    if (page.length === 0) return this.events(filter);
    const gaps = this.gapsOf(page, filter.timestamp_min);
    if (gaps !== null) {
      const expiries = await Promise.all(gaps.map((gap) => this.expiriesIn(gap)));
      if (expiries.every((some) => some !== null)) return merge(page, gaps, expiries);
    }
    // Holds in the pages of events are not examined.
    this.expiryMin = 0n;
    this.eventPagesLeft = eventPagesMax;
    return this.events(filter);
  }

  private async events({ timestamp_min, timestamp_max }: TimeFilter): Promise<Page> {
    const filter = { timestamp_min, timestamp_max };
    const page = await callRaw(
      (raw) => this.source.getChangeEvents(filter, raw),
      transfersOfEvents,
    );
    const endsWithImported = page.length > 0 && isImportedRow(page, page.length - 1);
    return partOf(page, 0, eventsToKeep(page.length, endsWithImported));
  }

  /** Null if one reply does not hold them all. Its length does not tell, because a replica's settings limit it. */
  private async expiriesIn(gap: Gap): Promise<Page | null> {
    const page = await this.events(gap);
    if (page.length === 0) return page;
    const timestamp_min = timestampOf(page, page.length - 1) + 1n;
    if (timestamp_min > gap.timestamp_max) return page;
    return (await this.events({ ...gap, timestamp_min })).length === 0 ? page : null;
  }

  /** The gaps that may hold expiries. Null if there are too many, or if an expiry may be outside them. */
  private gapsOf(page: Page, since: bigint): Gap[] | null {
    const gaps: Gap[] = [];
    let next = since > 0n ? since : 1n;
    for (let row = 0; row < page.length; row += 1) {
      const timestamp = timestampOf(page, row);
      // An expiry may have the same timestamp.
      if (timestamp >= this.expiryMin && isImportedRow(page, row)) return null;
      if (timestamp > next && timestamp > this.expiryMin) {
        if (gaps.length === gapsMax) return null;
        gaps.push({ row, timestamp_min: next, timestamp_max: timestamp - 1n });
      }
      next = timestamp + 1n;
      const timeout = page.words[row * recordWords + transfer.timeout]!;
      if (timeout === 0) continue;
      const expiry = timestamp + BigInt(timeout) * 1_000_000_000n - pulseSlackNs;
      if (expiry < this.expiryMin) this.expiryMin = expiry;
    }
    return gaps;
  }
}

function isImportedRow({ words }: Page, row: number): boolean {
  return ((words[row * recordWords + transfer.code]! >>> 16) & TransferFlags.imported) !== 0;
}

function merge(transfers: Page, gaps: readonly Gap[], expiries: readonly Page[]): Page {
  const added = expiries.reduce((sum, { length }) => sum + length, 0);
  if (added === 0) return transfers;
  const merged = newPage(transfers.length + added);
  let length = 0;
  const append = (part: Page): void => {
    merged.bytes.set(part.bytes, length * recordSize);
    length += part.length;
  };
  let first = 0;
  for (const [index, { row }] of gaps.entries()) {
    append(partOf(transfers, first, row));
    append(expiries[index]!);
    first = row;
  }
  append(partOf(transfers, first, transfers.length));
  return merged;
}

const event = changeEventRecord.word;
const transfer = transferRecord.word;
const eventWords = changeEventRecord.size / 4;

/** For each word of a transfer, the word of the change event that holds it. */
const eventWordOf = new Uint8Array(recordWords);
for (const [to, from, count] of [
  [transfer.id, event.transferId, 4],
  [transfer.debitAccountId, event.debitAccountId, 4],
  [transfer.creditAccountId, event.creditAccountId, 4],
  [transfer.amount, event.transferAmount, 4],
  [transfer.pendingId, event.transferPendingId, 4],
  [transfer.userData128, event.transferUserData128, 4],
  [transfer.userData64, event.transferUserData64, 2],
  [transfer.userData32, event.transferUserData32, 1],
  [transfer.timeout, event.transferTimeout, 1],
  [transfer.ledger, event.ledger, 1],
  [transfer.code, event.transferCode, 1],
  [transfer.timestamp, event.timestamp, 2],
] as const) {
  for (let word = 0; word < count; word += 1) eventWordOf[to + word] = from + word;
}

/** An expiry becomes a row without id, flags and timeout, which names its hold in `pending_id`. */
function transfersOfEvents({ words }: Memory, at: number, count: number): Page {
  const page = newPage(count);
  const target = page.words;
  for (let to = 0, from = at; to < target.length; to += recordWords, from += eventWords) {
    for (let word = 0; word < recordWords; word += 1) {
      target[to + word] = words[from + eventWordOf[word]!]!;
    }
    if ((words[from + event.type]! & 0xff) !== ChangeEventType.two_phase_expired) continue;
    const id = to + transfer.id;
    target.copyWithin(to + transfer.pendingId, id, id + 4).fill(0, id, id + 4);
    target[to + transfer.timeout] = 0;
    target[to + transfer.code]! &= 0xffff;
  }
  return page;
}
