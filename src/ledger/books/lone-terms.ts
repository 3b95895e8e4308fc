/**
 * Remembers terms (keys.ts) that have exactly one record without a day. If that of an open account is among them, no
 * account is below it, so the kernel can judge an expectation on its branch without a search (find-branches.ts).
 * From level 8, parents.ts takes the place of the search, and each request notes its terms anew.
 *
 * Invariant: a term is forgotten whenever it gains such a record. It may also lose its slot at any time, so only speed
 * depends on what is here.
 */
import { type IndexCursor, noRow, unread } from "../store.ts";
import type { Disk, Work } from "./disk.ts";
import { keyHigh, keyLow, keyWords } from "./keys.ts";

export class LoneTerms {
  private readonly cursor: IndexCursor;
  private readonly key = new Uint32Array(keyWords);
  private readonly mask: number;

  /** @param slots - A term's lower bits are its position. The kernel reads them. */
  constructor(
    private readonly disk: Disk,
    private readonly slots: Float64Array,
  ) {
    this.cursor = disk.state.indexes.createCursor();
    this.mask = slots.length - 1;
  }

  has(term: number): boolean {
    return this.slots[term & this.mask] === term;
  }

  /** For a name that parents.ts vouches for. The kernel must get no other name with this term in the request. */
  note(term: number): void {
    this.slots[term & this.mask] = term;
  }

  forget(term: number): void {
    if (this.has(term)) this.slots[term & this.mask] = 0;
  }

  /** Searches are fastest before a request has added to the index, because they then share one sorted copy of its tail. */
  *search(term: number): Work {
    const { cursor, key, disk } = this;
    key[0] = keyLow(term, 0);
    key[1] = keyHigh(term);
    cursor.open(disk.books.terms, key, 0, true, 0);
    let records = 0;
    for (let next = 0; records < 2;) {
      const row = cursor.seek(next);
      if (row === noRow) break;
      if (row === unread) {
        if (!cursor.read(disk.onRead)) yield;
        continue;
      }
      records += 1;
      next = row + 1;
    }
    if (records === 1) this.slots[term & this.mask] = term;
  }
}
