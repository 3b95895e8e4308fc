/** Copies of rows of sums, by their keys. A draft changes such copies, and a list keeps them for its later entries. */
import { copyWords } from "../../../core/copy-words.ts";
import { KeyPlaces } from "../places.ts";
import { sumRow } from "./sums.ts";

export class SumCopies {
  readonly places: KeyPlaces;
  /** By place. */
  readonly words: Uint32Array;

  constructor(readonly countMax: number) {
    this.places = new KeyPlaces(countMax);
    this.words = new Uint32Array(countMax * sumRow.words);
  }

  /** Adds or replaces the copy of the row at source[at]. */
  keep(source: Uint32Array, at: number): void {
    copyWords(this.words, this.places.place(source, at) * sumRow.words, source, at, sumRow.words);
  }
}
