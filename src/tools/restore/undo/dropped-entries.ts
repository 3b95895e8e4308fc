/**
 * The entries that an undo drops although nobody named them, as a part of an export of books. `pacioli resubmit` posts
 * such a file.
 *
 * Their keys stay used, so each gets a new one. That depends only on the old entry: posting the file twice, or the files
 * of two attempts, books it once.
 */
import { createHash } from "node:crypto";
import { formatSummary } from "../../../formats/tables/summary.ts";
import { sideNames } from "../../../protocol/books/decode-extensions.ts";
import type { EntryView } from "../../../protocol/books/entry.ts";
import { bookLimits } from "../../../protocol/books/format.ts";
import { Mark } from "../../../protocol/books/marks.ts";
import type { BookRecord, Expectation, Side } from "../../../protocol/books/values.ts";
import type { GuardSides, SideNote } from "../../copy/guard-sides.ts";
import { entryId } from "./id-set.ts";
import { Spool } from "./spool.ts";

function newKey(key: string, recorded: string): string {
  const suffix = `~${createHash("sha256").update(`${recorded} ${key}`).digest("hex").slice(0, 12)}`;
  const room = new Uint8Array(bookLimits.keyBytes - suffix.length);
  return key.slice(0, new TextEncoder().encodeInto(key, room).read) + suffix;
}

/** A version of the old ledger could never match again. With each bound comes the side of its mark. */
function boundsOf(
  expect: readonly Expectation[],
  sent: EntryView,
): { bounds: Expectation[]; marked: (Side | undefined)[] } {
  // An import no longer knew which were about a branch.
  const isExact = (at: number) => (sent.marks & Mark.unguarded) === 0 && !sent.guardsBranch(at);
  const kept = [...expect.entries()].filter(([, { min, max }]) => (min ?? max) !== undefined);
  return {
    bounds: kept.map(([at, each]) => ({
      ...each,
      version: undefined,
      exact: isExact(at) || undefined,
    })),
    marked: kept.map(([at]) => sideNames[sent.sideOfGuard(at)]),
  };
}

export class DroppedEntries {
  /** By the `entryId` of the old one. */
  private readonly newKeys = new Map<string, string>();
  private readonly spool: Spool;
  private readonly hash = createHash("sha256");
  private rows = 0;

  constructor(temporaryPath: string) {
    this.spool = new Spool(temporaryPath);
  }

  get count(): number {
    return this.newKeys.size;
  }

  get digest(): string {
    return this.hash.copy().digest("hex").slice(0, 32);
  }

  /** @param sent - Its item, which has the marks. @param sides - Of the old ledger. */
  async addEntry(
    book: string,
    record: BookRecord & { type: "entry" },
    sent: EntryView,
    sides: GuardSides,
  ): Promise<void> {
    const entry = { ...record.entry, date: record.date };
    // It has happened with these amounts. A program that posts it must not get others worked out.
    const isWorkedOut = entry.lines?.some(({ upTo }) => upTo !== undefined) ?? true;
    if (isWorkedOut && record.lines.length > 0) entry.lines = record.lines;
    for (const link of ["settles", "reverses"] as const) {
      const target = entry[link];
      if (target !== undefined) entry[link] = this.newKeys.get(entryId(book, target)) ?? target;
    }
    const { bounds, marked } = boundsOf(entry.expect ?? [], sent);
    entry.expect = bounds.length > 0 ? bounds : undefined;
    const note = await sides.noteOf(bounds, marked);
    const key = newKey(record.key, record.recorded);
    this.newKeys.set(entryId(book, record.key), key);
    this.write({ book, ...record, key, entry, replaces: record.key, ...note });
  }

  /** Of any hold of the old ledger. Without it, a dropped hold that had expired would be posted as an open one. */
  addExpiry(book: string, hold: string, recorded: string): void {
    const key = this.newKeys.get(entryId(book, hold));
    if (key !== undefined)
      this.write({ book, type: "expiry", recorded, by: "", verified: false, key });
  }

  private write(record: BookRecord & SideNote & { book: string; replaces?: string }): void {
    const line = JSON.stringify(record);
    this.hash.update(line);
    this.rows += 1;
    this.spool.append(Buffer.from(`${line}\n`));
  }

  /** @param until - The last moment of the restored ledger. */
  async *read(until: bigint): AsyncGenerator<Uint8Array> {
    yield* this.spool.read();
    const { rows, digest } = this;
    const covered = { since: until + 1n, until, ledger: 0, noTransfers: false };
    const summary = formatSummary({ rows, digest, ...covered });
    yield Buffer.from(`${JSON.stringify({ summary })}\n`);
  }
}
