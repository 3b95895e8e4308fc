/**
 * Proves without a log that a checkpoint continues an earlier state of a ledger. Transfers and accounts are numbered
 * in the order of their creation, are never removed, and each has a timestamp in nanoseconds. So a later state has
 * the earlier one's last transfer and last account under the same numbers and timestamps. A ledger that was formatted
 * again, or that went back to before either of them, has not. The same goes for the last record of books, because a
 * chart, a lock or settings create no transfer.
 */

import { bitCount } from "../core/bits.ts";
import { u64ReadNumber } from "../core/u128.ts";
import { groupRows } from "../native/kernels/row-differences.ts";
import { portableRowKernels, unpackRow } from "../native/kernels/row-kernels.ts";
import { recordLayout } from "../protocol/books/format.ts";
import { transferRecord } from "../protocol/records.ts";
import {
  appendTableFormats,
  BlockType,
  blockHeaderWords,
  blockLayout,
  isDifferences,
} from "../storage/format.ts";
import type { BlockRequest } from "../storage/grid/block-reader.ts";
import { readGroup } from "../storage/tables/sheet-differences.ts";
import type { FormatOptions } from "../wal/data-file.ts";
import type { Memory } from "../wal/headers.ts";
import { type Visitor, walkCheckpoint } from "./checkpoint-walk.ts";
import { readU64 } from "./prepares.ts";

/** The number of rows in a table, and the last one's timestamp or 0. */
interface LastRow {
  readonly count: number;
  readonly time: bigint;
}

export interface LastRows {
  readonly transfers: LastRow;
  readonly accounts: LastRow;
  /** The cells up to the first of the last record. */
  readonly books: LastRow;
}

/** Reads what `StateMachine.copyLastRows` wrote. */
export function readLastRows(words: Uint32Array, at: number): LastRows {
  const row = (from: number): LastRow => ({
    count: u64ReadNumber(words, from),
    time: readU64(words, from + 2),
  });
  return { transfers: row(at), accounts: row(at + 4), books: row(at + 8) };
}

const tableOf = (name: string) => appendTableFormats.find((table) => table.name === name)!;

/**
 * Reads the checkpoint's metadata and up to three blocks of rows.
 * @returns Whether the checkpoint has these rows, or why it cannot be read, as `walkCheckpoint` says it.
 */
export async function holdsLastRows(
  format: FormatOptions,
  state: Memory,
  rows: LastRows,
  blocks: Pick<Visitor, "roundMax" | "fetch">,
): Promise<boolean | string> {
  const wanted = [
    { ...rows.transfers, table: tableOf("transfers"), timeAt: transferRecord.word.timestamp },
    { ...rows.accounts, table: tableOf("account times"), timeAt: 0 },
    { ...rows.books, table: tableOf("book cells"), timeAt: recordLayout.word.time },
  ].filter(({ count }) => count > 0);
  const wantedIn = ({ type, table, first, count }: BlockRequest) =>
    type === BlockType.rows || type === BlockType.tail
      ? wanted.find(
          (row) => row.table.id === table && row.count > first && row.count <= first + count,
        )
      : undefined;
  let found = 0;
  const failure = await walkCheckpoint(format, state, {
    roundMax: blocks.roundMax,
    fetch: (reads) => blocks.fetch(reads),
    wants: (request) => wantedIn(request) !== undefined,
    received(request, block) {
      const { count, time, table, timeAt } = wantedIn(request)!;
      const row = rowOf(block, count - 1 - request.first, table.rowSize / 4);
      if (readU64(row, timeAt) === time) found += 1;
    },
  });
  return failure ?? found === wanted.length;
}

function rowOf(block: Uint8Array, index: number, rowWords: number): Uint32Array {
  const words = new Uint32Array(block.buffer, block.byteOffset, block.length / 4);
  const omitted = words[blockLayout.word.omitted]! | 0;
  if (isDifferences(omitted)) {
    const group = new Uint32Array(groupRows * rowWords);
    readGroup(
      portableRowKernels,
      omitted,
      words,
      0,
      index,
      words[blockLayout.word.count]!,
      group,
      0,
    );
    return group.subarray((index % groupRows) * rowWords);
  }
  const width = rowWords - bitCount(omitted);
  const at = blockHeaderWords + index * width;
  const row = new Uint32Array(rowWords);
  row.set(words.subarray(at, at + width));
  if (omitted !== 0) unpackRow(row, 0, ~omitted);
  return row;
}
