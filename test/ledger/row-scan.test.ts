/** Scans over random indexes that ask for blocks at any time: against arrays of rows. */
import * as fc from "fast-check";
import { expect, test } from "vitest";
import { assert } from "../../src/core/assert.ts";
import { Prng } from "../../src/core/prng.ts";
import { AccountCursor } from "../../src/ledger/account-cursor.ts";
import { AttributeConditions } from "../../src/ledger/conditions.ts";
import { Filter } from "../../src/ledger/filter.ts";
import { addTransferEntries } from "../../src/ledger/index-entries.ts";
import { RowScan } from "../../src/ledger/row-scan.ts";
import { noRow, paused, unread } from "../../src/ledger/store.ts";
import { transferRecord } from "../../src/protocol/records.ts";
import { MemoryStore } from "./memory-store.ts";

const { word } = transferRecord;
const accounts = 3;

interface Row {
  readonly debit: number;
  readonly credit: number;
  readonly words: Uint32Array;
}

function randomRow(row: number, random: Prng): Row {
  const words = new Uint32Array(transferRecord.size / 4);
  words[word.id] = row + 1;
  words[word.userData128 + 3] = random.below(3);
  words[word.userData64 + 1] = random.below(3);
  words[word.userData32] = random.below(3);
  words[word.ledger] = 1 + random.below(2);
  words[word.code] = 1 + random.below(2);
  words[word.timestamp] = 10 + row;
  const debit = random.below(accounts);
  return { debit, credit: (debit + 1 + random.below(accounts - 1)) % accounts, words };
}

function randomFilter(random: Prng, rows: number): Filter {
  const filter = new Filter();
  filter.userData128[3] = random.below(3);
  filter.userData64High = random.below(3);
  filter.userData32 = random.below(3);
  filter.ledger = random.below(3);
  filter.code = random.below(3);
  filter.debits = random.chance(0.6);
  filter.credits = random.chance(0.6);
  filter.reversed = random.chance(0.5);
  if (random.chance(0.5)) filter.min[0] = 10 + random.below(rows + 5);
  if (random.chance(0.5)) filter.max[0] = 5 + random.below(rows + 5);
  return filter;
}

/** Among `count` rows, whose timestamps are 10, 11 and so on. */
function begin(scan: RowScan, filter: Filter, count: number): void {
  const first = filter.hasMin ? Math.min(Math.max(filter.min[0]! - 10, 0), count) : 0;
  const last = filter.hasMax ? Math.min(filter.max[0]! - 10, count - 1) : count - 1;
  scan.begin(first, last, !filter.reversed);
}

/** All rows of a scan, asked for blocks whenever it needs one. */
function walk(scan: RowScan, store: MemoryStore): number[] {
  const rows: number[] = [];
  for (;;) {
    const row = scan.nextRow();
    if (row === noRow) return rows;
    if (row === paused) {
      scan.stepsLeft = 7;
      continue;
    }
    if (row !== unread) {
      rows.push(row);
      continue;
    }
    let called = false;
    const there = scan.read(() => {
      called = true;
    });
    if (!there) assert(store.deliver() && called, "what is read later is delivered");
  }
}

test("a scan finds every row that meets all conditions, in order, whatever is read when", async () => {
  await fc.assert(
    fc.property(fc.integer(), fc.integer({ min: 0, max: 120 }), (seed, count) => {
      const random = new Prng(seed);
      const store = new MemoryStore(seed);
      store.indexes.rebuilt();
      const rows: Row[] = [];
      for (let row = 0; row < count; row += 1) {
        const one = randomRow(row, random);
        rows.push(one);
        store.transfers.append();
        addTransferEntries(store.indexes, one.words, 0, row, one.debit, one.credit);
      }
      const scan = new RowScan();
      const conditions = new AttributeConditions(store.indexes, store.indexes);
      const cursor = new AccountCursor(store.indexes, store.indexes);
      for (let round = 0; round < 12; round += 1) {
        const filter = randomFilter(random, count);
        const account = random.below(accounts + 1);
        const ofAccount = filter.debits || filter.credits;
        const leaveOut = random.chance(0.5);
        begin(scan, filter, count);
        if (ofAccount) {
          cursor.open(account, filter.debits, filter.credits, scan.ascending, scan.start);
          scan.add(cursor, cursor.estimate, true);
        }
        conditions.add(filter, scan);
        if (leaveOut) scan.leaveOutLong();
        const inRange = rows
          .map((_, row) => row)
          .filter((row) => {
            const { debit, credit, words } = rows[row]!;
            const time = words[word.timestamp]!;
            if (filter.hasMin && time < filter.min[0]!) return false;
            if (filter.hasMax && time > filter.max[0]!) return false;
            if (!ofAccount) return true;
            return (filter.debits && debit === account) || (filter.credits && credit === account);
          });
        if (filter.reversed) inRange.reverse();
        const matching = inRange.filter((row) => filter.attributesMatch(rows[row]!.words, 0));
        const found = walk(scan, store);
        // What is left out is checked on the row; account and time are not.
        if (leaveOut) {
          expect(inRange).toEqual(expect.arrayContaining(found));
          expect(found.filter((row) => matching.includes(row))).toEqual(matching);
        } else {
          expect(found).toEqual(matching);
        }
        scan.stepsLeft = 1;
        expect(scan.nextRow()).toBe(noRow);
      }
    }),
    { numRuns: 150, seed: 8 },
  );
});

/** A cursor over all rows from 0 up, which counts how often it is asked. */
class EveryRow {
  seeks = 0;

  seek(target: number): number {
    this.seeks += 1;
    return target;
  }

  read(): boolean {
    return true;
  }
}

test("an attribute that most rows have is left out beside a rare one; an account is not", () => {
  const scan = new RowScan();
  const [rare, common, account] = [new EveryRow(), new EveryRow(), new EveryRow()];
  begin(scan, new Filter(), 3);
  scan.add(common, 1_000_000, false);
  scan.add(account, 2_000_000, true);
  scan.add(rare, 1000, false);
  scan.leaveOutLong();
  scan.stepsLeft = 100;
  expect([scan.nextRow(), scan.nextRow(), scan.nextRow(), scan.nextRow()]).toEqual([0, 1, 2, -1]);
  expect([rare.seeks, common.seeks, account.seeks]).toEqual([3, 0, 3]);
});

test("a scan that finds nothing for long says so, and goes on where it was", () => {
  const scan = new RowScan();
  begin(scan, new Filter(), 1000);
  // Rows 0, 2, 4 … and 1, 3, 5 …, and both have row 999.
  const every = (remainder: number) => ({
    seek: (target: number) => (target === 999 || target % 2 === remainder ? target : target + 1),
    read: () => true,
  });
  scan.add(every(0), 500, false);
  scan.add(every(1), 500, false);
  const rows: number[] = [];
  while (rows[rows.length - 1] !== noRow) {
    rows.push(scan.nextRow());
    if (rows[rows.length - 1] === paused) scan.stepsLeft = 100;
  }
  expect(rows.filter((row) => row === paused).length).toBeGreaterThanOrEqual(9);
  expect(rows.filter((row) => row !== paused)).toEqual([999, noRow]);
});
