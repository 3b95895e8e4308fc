/**
 * 128-bit id → transfer or used-up id, for recent ids: those that the storage has not yet covered with complete runs.
 * Older ids are only on disk (`TransferIndexes.findIds`).
 *
 *         on disk          sealed generation      active generation
 *     ────────────── covered ──────────────── cut ─────────────────▶ rows, numbers of used-up ids
 *
 * Each generation is a hash table with the ids it refers to, numbered from its own first row and
 * first used-up id on. The storage moves both borders at the ends of ops; `follow` catches up: at a cut the active
 * generation becomes the sealed one, and the memory of what was sealed before, emptied but of full
 * size, becomes the active one. So memory is bounded by what two generations hold.
 *
 * Invariants: an id is in at most one generation; what is undone was added since the last `settle`,
 * hence is in the active generation; the sealed one never changes.
 */

import { assert } from "../../core/assert.ts";
import { recordConstants } from "../record-constants.ts";
import type { CutPosition } from "../store.ts";
import type { HashSlots } from "./hash-slots.ts";
import { hashId, IdTable } from "./id-table.ts";
import type { Recycler } from "./recycler.ts";
import { RowPlaces } from "./row-places.ts";
import { Slabs } from "./slabs.ts";

const { idWords } = recordConstants;

class Generation {
  firstRow = 0;
  firstUsedUp = 0;
  readonly table: IdTable;
  readonly rows: Slabs;
  private readonly usedUp: Slabs;

  constructor(seed: number, slotsLog2: number, memory: Recycler) {
    this.rows = new Slabs(idWords, 14, memory.allocate);
    this.usedUp = new Slabs(idWords, 12, memory.allocate);
    const { slabs, shift } = this.rows;
    const rows = { slabs, places: new RowPlaces(shift), rowWords: idWords };
    this.table = new IdTable(rows, this.usedUp, seed, slotsLog2, memory);
  }

  beginsAt(border: CutPosition): boolean {
    return this.firstRow === border.transfers && this.firstUsedUp === border.usedUpIds;
  }

  /** Empties the generation but keeps its memory, because the next generation needs as much. */
  restart(border: CutPosition): void {
    this.table.empty();
    this.firstRow = border.transfers;
    this.firstUsedUp = border.usedUpIds;
  }

  /** The reference of an id: 0 when it is unknown here, row + 1, or −1 − number of a used-up id. */
  find(hash: number, words: Uint32Array, at: number): number {
    const reference = this.table.find(hash, words, at);
    if (reference === 0) return 0;
    return reference > 0 ? reference + this.firstRow : reference - this.firstUsedUp;
  }

  /** Stores a row's id where the table finds it. Returns the row's number within the generation. */
  keep(words: Uint32Array, at: number, row: number): number {
    assert(row >= this.firstRow, "the row is of this generation");
    const local = row - this.firstRow;
    const rows = this.rows;
    const slabAt = (local & rows.mask) * idWords;
    if (slabAt === 0) rows.reserve(local);
    copyId(rows.slabs[local >>> rows.shift]!, slabAt, words, at);
    return local;
  }

  useUp(hash: number, words: Uint32Array, at: number, number: number): void {
    assert(number >= this.firstUsedUp, "the used-up id is of this generation");
    const local = number - this.firstUsedUp;
    const usedUp = this.usedUp;
    usedUp.reserve(local);
    copyId(usedUp.slabs[local >>> usedUp.shift]!, (local & usedUp.mask) * idWords, words, at);
    this.table.insertUsedUp(hash, local);
  }
}

export class TransferIds {
  private active: Generation;
  private sealed: Generation;
  /** Whether the sealed generation has ids. Lookups skip it otherwise. */
  private sealedInUse = false;

  /**
   * @param seed - Varies the hash; see IdTable.
   * @param slotsLog2 - Slots to start with, per generation.
   */
  constructor(
    readonly seed: number,
    slotsLog2: number,
    memory: Recycler,
  ) {
    this.active = new Generation(seed, slotsLog2, memory);
    this.sealed = new Generation(seed, slotsLog2, memory);
  }

  hash(words: Uint32Array, at: number): number {
    return hashId(words, at, this.seed);
  }

  // For kernels, which probe and fill the generations themselves.

  get activeSlots(): HashSlots {
    return this.active.table.slots;
  }

  /** The active generation's again, while the sealed one has no ids. */
  get sealedSlots(): HashSlots {
    return (this.sealedInUse ? this.sealed : this.active).table.slots;
  }

  /** The row of the id at words[at] if a kernel's hint (`probeIds`) names it, or else −1. */
  confirm(hint: number, words: Uint32Array, at: number): number {
    const { table, firstRow } = (hint & 1) === 1 ? this.sealed : this.active;
    const reference = hint >> 1;
    return table.isIdOf(reference, words, at) ? firstRow + reference - 1 : -1;
  }

  get activeIds(): Slabs {
    return this.active.rows;
  }

  /** The number of a new row within the active generation. */
  localRow(row: number): number {
    return row - this.active.firstRow;
  }

  /** Makes room for the ids of up to `countMax` new rows. Returns how many are contiguous in `activeIds`. */
  roomAt(row: number, countMax: number): number {
    const { rows } = this.active;
    const local = this.localRow(row);
    rows.reserve(local);
    return Math.min(countMax, rows.mask + 1 - (local & rows.mask));
  }

  /** Removes all ids. The caller then adds those from `covered` on again. */
  reset(covered: CutPosition, cut: CutPosition): void {
    this.sealed.restart(covered);
    this.active.restart(cut);
    this.sealedInUse = !this.sealed.beginsAt(cut);
  }

  /** Follows the storage. All ids up to the cut, if it has moved, are in the active generation. */
  follow(covered: CutPosition, cut: CutPosition): void {
    if (!this.active.beginsAt(cut)) {
      const active = this.sealed;
      this.sealed = this.active;
      this.active = active;
      active.restart(cut);
      this.sealedInUse = true;
    }
    if (this.sealed.beginsAt(covered)) return;
    assert(this.active.beginsAt(covered), "a generation is covered as a whole");
    this.sealed.restart(covered);
    this.sealedInUse = false;
  }

  /** The reference of an id in the active generation: see Generation.find. */
  findActive(hash: number, words: Uint32Array, at: number): number {
    return this.active.find(hash, words, at);
  }

  findSealed(hash: number, words: Uint32Array, at: number): number {
    return this.sealedInUse ? this.sealed.find(hash, words, at) : 0;
  }

  /** The reference of an id in either generation. */
  find(hash: number, words: Uint32Array, at: number): number {
    const reference = this.active.find(hash, words, at);
    return reference !== 0 ? reference : this.findSealed(hash, words, at);
  }

  /**
   * Prefetches an id's slot into the processor's cache. The result is meaningless, but the caller must store it, or the
   * compiler drops the read.
   */
  warmActive(hash: number): number {
    return this.active.table.warm(hash);
  }

  /** The same for both generations. */
  warm(hash: number): number {
    const read = this.active.table.warm(hash);
    return this.sealedInUse ? read ^ this.sealed.table.warm(hash) : read;
  }

  /** The same for `count` ids that follow each other. */
  warmAll(ids: Uint32Array, count: number): number {
    let read = 0;
    for (let at = 0; at < count * idWords; at += idWords) read ^= this.warm(this.hash(ids, at));
    return read;
  }

  /**
   * Adds the transfer in `row`, whose id at words[at…at+3] is known to be absent.
   * @param sought - The last `findActive` was for this id.
   */
  insert(hash: number, words: Uint32Array, at: number, row: number, sought: boolean): void {
    const { active } = this;
    const local = active.keep(words, at, row);
    if (sought) active.table.insertHere(hash, local);
    else active.table.insert(hash, local);
  }

  /** Adds the used-up id at words[at…at+3], known to be absent. */
  useUp(words: Uint32Array, at: number, number: number): void {
    this.active.useUp(this.hash(words, at), words, at, number);
  }

  /** Adds a transfer again, after `reset`. */
  restore(hash: number, words: Uint32Array, at: number, row: number): void {
    const generation = row < this.active.firstRow ? this.sealed : this.active;
    generation.table.insert(hash, generation.keep(words, at, row));
  }

  /** Adds an id, new or again, for a table in which only some rows have one. Follow it with `settleRestored`. */
  addSparse(words: Uint32Array, at: number, row: number): void {
    const { rows, firstRow } = row < this.active.firstRow ? this.sealed : this.active;
    rows.reserve(row - firstRow);
    this.restore(this.hash(words, at), words, at, row);
  }

  /** Adds a used-up id again, after `reset`. */
  restoreUsedUp(words: Uint32Array, at: number, number: number): void {
    const generation = number < this.active.firstUsedUp ? this.sealed : this.active;
    generation.useUp(this.hash(words, at), words, at, number);
  }

  /** Undoes the newest insert, that of `row`. */
  remove(row: number): void {
    const { active } = this;
    assert(row >= active.firstRow, "only the current request's inserts are undone");
    active.table.remove(row - active.firstRow);
  }

  /** Call after each request. Does the growth work owed for its inserts. */
  settle(): void {
    this.active.table.settle();
  }

  /** The same, after each chunk of restored ids. */
  settleRestored(): void {
    this.active.table.settle();
    this.sealed.table.settle();
  }
}

function copyId(target: Uint32Array, to: number, source: Uint32Array, at: number): void {
  target[to] = source[at]!;
  target[to + 1] = source[at + 1]!;
  target[to + 2] = source[at + 2]!;
  target[to + 3] = source[at + 3]!;
}
