/**
 * Prepares the entries that capture or release a whole hold for the kernel. What links.ts reads for one entry after the
 * other is read here for the whole request: the hold, its chains, its pending statuses and the ids of the transfers.
 *
 * Invariant: an item becomes ready only if its hold has no follower or part before the request, and no earlier item of
 * the request names the hold's key. So the hold is still open, and whole, when the item's turn comes.
 */
import { assert } from "../../core/assert.ts";
import { copyWords } from "../../core/copy-words.ts";
import type { EntryKernels } from "../../core/entry-kernels.ts";
import { u64ReadNumber } from "../../core/u128.ts";
import { roomMax } from "../../protocol/books/envelope.ts";
import { cellWords, recordLayout } from "../../protocol/books/format.ts";
import { none, type Work } from "./disk.ts";
import { ItemState, type KernelMemory } from "./kernel-memory.ts";
import { Chain, keyWords, writeChainKey } from "./keys.ts";
import type { BookParts } from "./parts.ts";
import { chunkRecords } from "./records.ts";

const head = recordLayout.word;
/** Larger holds are left to the twin. A chunk of these fits `LoadedRecords`. */
const holdCellsMax = 16;

export class KernelSettlements {
  private readonly holdRows = new Float64Array(chunkRecords);
  /** For each hold: its first follower, then its first part. */
  private readonly chainKeys = new Uint32Array(2 * chunkRecords * keyWords);
  private readonly chainRows = new Float64Array(2 * chunkRecords);
  private readonly time = new Uint32Array(2);

  constructor(
    private readonly parts: BookParts,
    private readonly kernels: EntryKernels,
    private readonly memory: KernelMemory,
  ) {
    assert(memory.holdItems.length >= chunkRecords, "the kernel takes a chunk of holds");
  }

  /** After the keys were found. Adds account keys from number `account` on, and returns the next free number. */
  *plan(items: number, account: number): Work<number> {
    const { state, itemKey, keyRows, holdItems } = this.memory;
    let next = account;
    for (let item = 0; item < items;) {
      let count = 0;
      for (; item < items && count < chunkRecords; item += 1) {
        if (state[item] !== ItemState.awaitsHold) continue;
        const key = itemKey[item]!;
        if (keyRows[key] !== none || keyRows[key + 1] === none) continue;
        holdItems[count] = item;
        this.holdRows[count] = keyRows[key + 1]!;
        count += 1;
      }
      if (count > 0) next = yield* this.planChunk(count, next);
    }
    return next;
  }

  private *planChunk(count: number, account: number): Work<number> {
    const { chainKeys, chainRows, holdRows } = this;
    const { work, holdItems, holdAt } = this.memory;
    const { index, loaded, envelope } = this.parts;
    for (let hold = 0; hold < count; hold += 1) {
      writeChainKey(chainKeys, 2 * hold * keyWords, Chain.followers, holdRows[hold]!, 1);
      writeChainKey(chainKeys, (2 * hold + 1) * keyWords, Chain.parts, holdRows[hold]!, 1);
    }
    yield* index.findAll(chainKeys, 2 * count, chainRows);
    assert((yield* loaded.loadAll(holdRows, count, holdCellsMax)) === count, "the holds fit");
    let open = 0;
    for (let hold = 0; hold < count; hold += 1) {
      if (chainRows[2 * hold] !== none || chainRows[2 * hold + 1] !== none) continue;
      if (loaded.word(head.words, hold) > holdCellsMax * cellWords) continue;
      holdItems[open] = holdItems[hold]!;
      holdAt[open] = loaded.at[hold]!;
      open += 1;
    }
    const { words } = envelope.memory;
    const records = loaded.memory.words;
    const next = this.kernels.planSettlements(
      work,
      words,
      words.length,
      records,
      records.length,
      open,
      account,
    );
    yield* this.loadTransfers(open);
    return next;
  }

  /** If a plain client has taken one of the ids, the twin finds out which entry has to wait. */
  private *loadTransfers(count: number): Work {
    const { time } = this;
    const { state, holdItems, holdAt, itemTime, itemLines, itemVoids } = this.memory;
    const { plain, loaded, disk } = this.parts;
    let planned = 0;
    for (let hold = 0; hold < count; hold += 1) {
      const item = holdItems[hold]!;
      const transfers = itemVoids[item]! + itemLines[item]!;
      if (planned + transfers > roomMax) state[item] = ItemState.forTwin;
      if (state[item] !== ItemState.ready) continue;
      const firstPending = u64ReadNumber(loaded.memory.words, holdAt[hold]! + head.row);
      disk.state.pendingStatus.wantRange(firstPending, firstPending + itemVoids[item]!);
      copyWords(time, 0, itemTime, 2 * item, 2);
      plain.planTransfers(time, transfers);
      planned += transfers;
    }
    yield* disk.bring();
    if ((yield* plain.freeIds()) === planned) return;
    for (let hold = 0; hold < count; hold += 1) state[holdItems[hold]!] = ItemState.forTwin;
  }
}
