/**
 * 128-bit id → row number, for accounts and transfers; for transfers also the ids that are used up
 * (they failed transiently and may never be used again).
 *
 * A slot holds 32 bits of the id's hash and a reference: row + 1, or −1 − number of the used-up id.
 * The ids themselves lie in rows (the accounts' own rows, or 16-byte rows kept for the purpose),
 * so that growth moves 8 bytes per id and reads no id. A larger reference than fits a slot is kept in a list, and the
 * slot holds its position there. Only a ledger with over a billion accounts pays for that.
 *
 * Invariants: an id is in the table at most once; rows are added in ascending order and removed
 * only from the end, to undo a broken chain; a used-up id is never removed.
 */
import { assert } from "../../core/assert.ts";
import { HashSlots } from "./hash-slots.ts";
import type { Recycler } from "./recycler.ts";
import type { RowPlaces } from "./row-places.ts";
import type { Slabs } from "./slabs.ts";

/** A slot holds references up to this one directly. */
const narrowMax = 2 ** 30;

/** Locates the ids of rows: the first four words of each row. */
interface IdRows {
  readonly slabs: readonly Uint32Array[];
  readonly places: RowPlaces;
  readonly rowWords: number;
}

/**
 * Mixes the four words of an id into 32 bits (multiply and xor-shift rounds): clients choose ids,
 * and both counters and time-ordered ids must spread evenly. Signed.
 */
export function hashId(words: Uint32Array, at: number, seed: number): number {
  let mixed = Math.imul(words[at]! ^ seed, 0x85eb_ca6b);
  mixed = Math.imul((mixed ^ (mixed >>> 15)) + words[at + 1]!, 0xc2b2_ae35);
  mixed = Math.imul((mixed ^ (mixed >>> 13)) + words[at + 2]!, 0x27d4_eb2f);
  mixed = Math.imul((mixed ^ (mixed >>> 15)) + words[at + 3]!, 0x1656_67b1);
  mixed ^= mixed >>> 16;
  mixed = Math.imul(mixed, 0x85eb_ca6b);
  return mixed ^ (mixed >>> 13);
}

class WideReferences {
  values = new Float64Array(0);
  count = 0;

  push(reference: number): void {
    if (this.count === this.values.length) {
      const larger = new Float64Array(Math.max(1024, 2 * this.count));
      larger.set(this.values);
      this.values = larger;
    }
    this.values[this.count] = reference;
    this.count += 1;
  }
}

export class IdTable {
  slots: HashSlots;
  /** References above `narrowMax`, in the order of their inserts. */
  private wide = new WideReferences();

  /**
   * @param rows - The ids of rows. Written by the owner before `insert`.
   * @param usedUp - The used-up ids, or null where there are none.
   * @param seed - Varies the hash, so that ids chosen to collide under one seed do not collide under another.
   * @param slotsLog2 - Slots to start with; must take one operation's inserts without growing.
   */
  constructor(
    private readonly rows: IdRows,
    private readonly usedUp: Slabs | null,
    readonly seed: number,
    slotsLog2: number,
    memory: Recycler,
  ) {
    this.slots = new HashSlots(slotsLog2, memory);
  }

  get count(): number {
    return this.slots.count;
  }

  hash(words: Uint32Array, at: number): number {
    return hashId(words, at, this.seed);
  }

  /**
   * The reference of the id at words[at…at+3], whose hash is given: 0 when it is unknown, row + 1,
   * or below 0 when it is used up.
   */
  find(hash: number, words: Uint32Array, at: number): number {
    let reference = this.guess(hash);
    while (reference !== 0 && !this.isIdOf(reference, words, at)) {
      reference = this.guessNext(hash);
    }
    return reference;
  }

  /** The row of an id, or −1 when there is none. */
  findRow(words: Uint32Array, at: number): number {
    const reference = this.find(hashId(words, at, this.seed), words, at);
    return reference > 0 ? reference - 1 : -1;
  }

  /**
   * Prefetches an id's slot into the processor's cache. The result is meaningless, but the caller must store it, or the
   * compiler drops the read.
   */
  warm(hash: number): number {
    return this.slots.warm(hash);
  }

  /** The most likely reference of an id with this hash. `confirm` verifies it. */
  guess(hash: number): number {
    return this.referenceOf(this.slots.first(hash));
  }

  /** After `guess` or itself: the next candidate reference for this hash, or 0 at the end. */
  guessNext(hash: number): number {
    return this.referenceOf(this.slots.after(hash));
  }

  /** The row of an id, or −1, given the result of `guess`. */
  confirm(guess: number, hash: number, words: Uint32Array, at: number): number {
    if (guess === 0) return -1;
    const reference = this.isIdOf(guess, words, at) ? guess : this.find(hash, words, at);
    return reference > 0 ? reference - 1 : -1;
  }

  /**
   * Requests all rows that may have an id with this hash: those that `find` compares. There are several only if hashes
   * collide.
   */
  want(hash: number, table: { want(row: number): void }): void {
    let reference = this.guess(hash);
    while (reference !== 0) {
      assert(reference > 0, "used-up ids are in memory");
      table.want(reference - 1);
      reference = this.guessNext(hash);
    }
  }

  /** Adds a row, by the hash of its id. The id is known to be absent. */
  insert(hash: number, row: number): void {
    this.slots.insert(hash, this.store(row + 1));
  }

  /** The same, if the last call was a `find` for this hash that found nothing. */
  insertHere(hash: number, row: number): void {
    this.slots.insertHere(hash, this.store(row + 1));
  }

  insertUsedUp(hash: number, number: number): void {
    assert(number < narrowMax, "used-up ids are numbered within their generation");
    this.slots.insert(hash, -1 - number);
  }

  /** Undoes the newest insert, that of `row`. Its id is still in the rows. */
  remove(row: number): void {
    const { slabs, places, rowWords } = this.rows;
    const hash = hashId(slabs[places.slab(row)]!, places.index(row) * rowWords, this.seed);
    if (row < narrowMax) {
      this.slots.remove(hash, row + 1);
      return;
    }
    const { wide } = this;
    assert(wide.values[wide.count - 1] === row + 1, "the newest insert is undone");
    this.slots.remove(hash, narrowMax + wide.count);
    wide.count -= 1;
  }

  /** What a slot holds for this new reference. */
  private store(reference: number): number {
    if (reference <= narrowMax) return reference;
    this.wide.push(reference);
    return narrowMax + this.wide.count;
  }

  private referenceOf(stored: number): number {
    return stored <= narrowMax ? stored : this.wide.values[stored - narrowMax - 1]!;
  }

  /** Call after each operation. Does the growth work owed for its inserts. */
  settle(): void {
    this.slots.settle();
  }

  clear(): void {
    this.slots.clear();
    this.wide.count = 0;
  }

  /** Removes all ids, and keeps the memory. */
  empty(): void {
    this.slots.empty();
    this.wide.count = 0;
  }

  /** Exchanges the content of two tables over the same rows. */
  exchange(other: IdTable): void {
    assert(this.rows === other.rows && this.seed === other.seed, "the tables are alike");
    [this.slots, other.slots] = [other.slots, this.slots];
    [this.wide, other.wide] = [other.wide, this.wide];
  }

  /** True when the row, or the used-up id, that `reference` names has the id at words[at…at+3]. */
  isIdOf(reference: number, words: Uint32Array, at: number): boolean {
    let slab: Uint32Array;
    let from: number;
    if (reference > 0) {
      const row = reference - 1;
      const rows = this.rows;
      slab = rows.slabs[rows.places.slab(row)]!;
      from = rows.places.index(row) * rows.rowWords;
    } else {
      assert(this.usedUp !== null, "only a table with used-up ids refers to one");
      const number = -1 - reference;
      slab = this.usedUp.slabs[number >>> this.usedUp.shift]!;
      from = (number & this.usedUp.mask) * 4;
    }
    return (
      slab[from] === words[at] &&
      slab[from + 1] === words[at + 1] &&
      slab[from + 2] === words[at + 2] &&
      slab[from + 3] === words[at + 3]
    );
  }
}
