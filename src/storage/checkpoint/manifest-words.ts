/**
 * Reads or writes the manifest field by field. The width of a row number depends on the format level, so fields have no
 * fixed offsets. Writing past the end only counts, which measures a manifest with the code that encodes it. Reading past
 * the end gives zeros and sets `overrun`.
 */
import { assert } from "../../core/assert.ts";
import type { FormatLevel } from "../../core/format-level.ts";
import { wordRange } from "../../core/u128.ts";
import { refWords } from "../format.ts";

export class ManifestWords {
  /** Words read or written so far. */
  at = 0;

  constructor(
    private readonly words: Uint32Array,
    readonly level: FormatLevel,
  ) {}

  get overrun(): boolean {
    return this.at > this.words.length;
  }

  /** Words that remain to be read. */
  get left(): number {
    return this.words.length - this.at;
  }

  put(word: number): void {
    assert(word < wordRange, "the field has 32 bits");
    if (this.at < this.words.length) this.words[this.at] = word;
    this.at += 1;
  }

  put64(number: number): void {
    this.put(number % wordRange);
    this.put(Math.floor(number / wordRange));
  }

  putRow(row: number): void {
    if (this.level.rowNumberWords === 1) this.put(row);
    else this.put64(row);
  }

  putAll(words: ArrayLike<number>): void {
    for (let index = 0; index < words.length; index += 1) this.put(words[index]!);
  }

  get(): number {
    this.at += 1;
    return this.words[this.at - 1] ?? 0;
  }

  get64(): number {
    return this.get() + this.get() * wordRange;
  }

  getRow(): number {
    return this.level.rowNumberWords === 1 ? this.get() : this.get64();
  }

  getRef(): Uint32Array {
    return Uint32Array.from({ length: refWords }, () => this.get());
  }
}
