/**
 * Looks up the transfer ids of one request, in the state before that request. It searches both generations of ids in
 * memory first. The storage then searches for the remaining ids in one batch.
 */
import { assert } from "../core/assert.ts";
import type { LedgerState } from "./ledger-state.ts";

const noWords = new Uint32Array(0);

export class IdSearch {
  /** Per search: 0 while the id is unknown, row + 1, or −1 − number of a used-up id. */
  references: Float64Array;
  /** The searches that go to the storage. */
  asked: Uint32Array;
  askedCount = 0;
  /** The offsets of their ids, and the storage's results. */
  private offsets: Uint32Array;
  private found: Float64Array;
  private words: Uint32Array = noWords;
  private worthAsking = false;
  private sent = false;
  /** All references are known. */
  done = true;

  /** @param capacity - Searches are numbered below it, unless `begin` asks for more. */
  constructor(
    private readonly state: LedgerState,
    capacity: number,
  ) {
    this.references = new Float64Array(capacity);
    this.asked = new Uint32Array(capacity);
    this.offsets = new Uint32Array(capacity);
    this.found = new Float64Array(capacity);
  }

  /**
   * @param words - Holds all ids. Must not change until the searches end.
   * @param searches - Upper bound of the search numbers. A request may skip some.
   */
  begin(words: Uint32Array, searches: number): void {
    if (searches > this.references.length) this.makeRoom(searches);
    const { indexes, transfers, usedUpIds } = this.state;
    const { covered } = indexes;
    this.worthAsking =
      covered.transfers > transfers.firstRow || covered.usedUpIds > usedUpIds.firstRow;
    this.words = words;
    this.askedCount = 0;
    this.sent = false;
    this.done = false;
  }

  /** Discards all searches. */
  private makeRoom(searches: number): void {
    const capacity = 2 ** Math.ceil(Math.log2(searches));
    this.references = new Float64Array(capacity);
    this.asked = new Uint32Array(capacity);
    this.offsets = new Uint32Array(capacity);
    this.found = new Float64Array(capacity);
  }

  /** Begins the search for the id at words[at], whose hash is given. Returns its reference if it is in memory. */
  add(search: number, hash: number, at: number): number {
    const reference = this.state.transferIds.find(hash, this.words, at);
    if (reference === 0) this.addAbsent(search, at);
    else this.references[search] = reference;
    return reference;
  }

  /** The same for an id that is known not to be in memory. */
  addAbsent(search: number, at: number): void {
    this.references[search] = 0;
    if (!this.worthAsking) return;
    const index = this.askedCount;
    this.asked[index] = search;
    this.offsets[index] = at;
    this.askedCount = index + 1;
  }

  /** Asks the storage. Returns false if it must wait. Call it again after the callback. */
  step(onFound: () => void): boolean {
    assert(!this.done, "a search ends once");
    const { askedCount, asked, found, references } = this;
    if (askedCount > 0 && !this.sent) {
      this.sent = true;
      const { indexes } = this.state;
      if (!indexes.findIds(this.words, this.offsets, askedCount, found, onFound)) return false;
    }
    for (let index = 0; index < askedCount; index += 1) {
      references[asked[index]!] = found[index]!;
    }
    this.done = true;
    return true;
  }
}
