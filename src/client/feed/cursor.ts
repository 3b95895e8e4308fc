/**
 * A cursor as text: `fSCOPE-HISTORY-accounts-expiries-records-transfers-check`. Applications store it, so later releases
 * must read this form. The scope tells the feed of one book from any other.
 */
import { createHash } from "node:crypto";
import { editionMask, FeedKind } from "../../protocol/feed.ts";
import { shown } from "../fields.ts";

export interface Cursor {
  readonly history: string;
  /** By `FeedKind`. */
  readonly position: readonly number[];
  readonly check: number;
}

const pattern =
  /^(f[\da-f]{0,8})-([\da-f]{1,16})-(\d{1,15})-(\d{1,15})-(\d{1,15})-(\d{1,15})-(\d{1,10})$/;

function scopeOf(book: string): string {
  return book === "" ? "f" : `f${createHash("sha256").update(book).digest("hex").slice(0, 8)}`;
}

/** @param book - Empty for the whole feed. @throws {RangeError} */
export function parseCursor(text: unknown, book: string): Cursor {
  const [, scope, history, accounts, expiries, records, transfers, check] =
    (typeof text === "string" && pattern.exec(text)) || [];
  if (scope !== scopeOf(book) || Number(check) >= 2 ** 30) {
    const feed = book === "" ? "the whole feed" : `the book "${book}"`;
    throw new RangeError(`after must be "now" or a cursor of ${feed}, got ${shown(text)}`);
  }
  return {
    history: history!,
    position: [accounts, transfers, expiries, records].map(Number),
    check: Number(check),
  };
}

export function editionOf(history: string): number {
  return Number(BigInt(`0x${history}`) >> 32n) & editionMask;
}

/** Follows a page, event by event. Most events are transfers, so the text before their number is kept. */
export class CursorWriter {
  text = "";
  /** Of the last event. An event that survives a restore is still the same, but an undo may have changed it. */
  id = "";
  private readonly start: string;
  private readonly idEnd: string;
  private prefix = "";

  constructor(
    book: string,
    history: string,
    private readonly position: number[],
    private readonly marks: number[],
  ) {
    this.start = `${scopeOf(book)}-${history}`;
    const edition = editionOf(history);
    this.idEnd = edition === 0 ? "" : `-${edition}`;
    this.update(true);
  }

  advance(kind: number, mark: number, position = this.position[kind]! + 1): void {
    this.position[kind] = position;
    this.marks[kind] = mark;
    this.id = `${"ater"[kind]}${position}-${mark}${this.idEnd}`;
    this.update(kind !== FeedKind.transfer);
  }

  private update(prefixToo: boolean): void {
    const { position, marks } = this;
    const { account, transfer, expiry, record } = FeedKind;
    if (prefixToo)
      this.prefix = `${this.start}-${position[account]}-${position[expiry]}-${position[record]}-`;
    this.text = `${this.prefix}${position[transfer]}-${marks[0]! ^ marks[1]! ^ marks[2]! ^ marks[3]!}`;
  }
}
