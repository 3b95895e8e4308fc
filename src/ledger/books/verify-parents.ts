/**
 * Looks for the parent rows (parents.ts) of every account, for `inspect`. Without one, balances and guards would leave the
 * account out of its branch. Each parent takes 8 bytes of memory.
 */
import { u64ReadNumber } from "../../core/u128.ts";
import { RecordKind, recordHeadWords, recordLayout } from "../../protocol/books/format.ts";
import { textAt } from "../../protocol/books/words.ts";
import { none, type Work } from "./disk.ts";
import { keyWords, TextHash } from "./keys.ts";
import { parentsMax, positionIn, writeParentKeys } from "./parents.ts";
import type { ScanTables } from "./scan-tables.ts";

const head = recordLayout.word;
const namedMax = 100;

/** 52 bits of a key, which include its currency. */
const printOf = (key: Uint32Array, at: number): number =>
  (key[at + 2]! >>> 12) * 2 ** 32 + key[at]!;

function has(sorted: Float64Array, print: number): boolean {
  let [low, high] = [0, sorted.length];
  while (low < high) {
    const middle = Math.floor((low + high) / 2);
    if (sorted[middle]! < print) low = middle + 1;
    else high = middle;
  }
  return sorted[low] === print;
}

/** Returns the names of some accounts that lack a parent row. */
export function* verifyParents(scan: ScanTables): Work<string[]> {
  const { memory } = scan;
  const prints: number[] = [];
  let next = none;
  yield* scan.otherRows((words, at) => {
    prints.push(printOf(words, at));
    next = Math.max(next, positionIn(words, at));
  });
  if (next === none) return [];
  const sorted = Float64Array.from(prints).sort();
  const [hash, keys] = [new TextHash(), new Uint32Array(parentsMax * keyWords)];
  const orphans: string[] = [];
  yield* scan.records(RecordKind.account, (at) => {
    if (u64ReadNumber(memory.words, at + head.row) >= next || orphans.length === namedMax) return;
    const end = writeParentKeys(keys, 0, hash, memory, at, memory.words[at + head.detail]!);
    for (let key = 0; key < end; key += 1) {
      if (has(sorted, printOf(keys, key * keyWords))) continue;
      orphans.push(textAt(memory, at + recordHeadWords));
      return;
    }
  });
  return orphans;
}
