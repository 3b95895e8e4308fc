/**
 * Where the pages of a table are, as of the last freeze: per page the reference to its block, and its unit in that
 * block. Address 0 means that the page was never placed.
 *
 * A page-index block stores a range of this list. Its layout depends on the format level:
 *
 *   packed    3,264 references whose first word is address · 16 + unit, which limits the grid to 16 TiB
 *   plain     3,072 references, then one byte per page with its unit
 */
import { assert } from "../../core/assert.ts";
import type { FormatLevel } from "../../core/format-level.ts";
import { indexRefs, payloadWords, refWords, unitShift } from "../format.ts";
import { RefList } from "./ref-list.ts";

const plainRefs = 3072;
const unitsPerBlock = 2 ** unitShift;

assert(plainRefs * refWords + plainRefs / 4 <= payloadWords, "references and units fit a block");

/** Pages that a full page-index block lists. */
export function pageIndexRefs(level: FormatLevel): number {
  return level.packsPageUnits ? indexRefs : plainRefs;
}

export class PageRefs extends RefList {
  private units: Uint8Array = new Uint8Array(1024);

  override extend(length: number): void {
    super.extend(length);
    if (length <= this.units.length) return;
    const larger = new Uint8Array(Math.max(length, 2 * this.units.length));
    larger.set(this.units);
    this.units = larger;
  }

  unit(page: number): number {
    assert(page < this.length, "the entry exists");
    return this.units[page]!;
  }

  /** Gives a page its place. The checksum follows with `set`, when the block is sealed. */
  place(page: number, address: number, unit: number): void {
    assert(page < this.length, "the entry exists");
    const chunk = Math.floor(page / indexRefs);
    this.chunks[chunk]![(page - chunk * indexRefs) * refWords] = address;
    this.units[page] = unit;
  }

  /** Writes the payload of the page-index block for `count` pages from `first` on. Returns its length in bytes. */
  encode(
    level: FormatLevel,
    first: number,
    count: number,
    target: Uint32Array,
    at: number,
  ): number {
    target.fill(0, at, at + payloadWords);
    const unitsAt = at + count * refWords;
    for (let index = 0; index < count; index += 1) {
      const refAt = at + index * refWords;
      const unit = this.units[first + index]!;
      this.copy(first + index, target, refAt);
      if (level.packsPageUnits) {
        assert(target[refAt]! <= level.gridBlocksMax, "address and unit fit a word");
        target[refAt] = target[refAt]! * unitsPerBlock + unit;
      } else {
        const word = unitsAt + (index >>> 2);
        target[word] = target[word]! | (unit << (8 * (index & 3)));
      }
    }
    return count * refWords * 4 + (level.packsPageUnits ? 0 : count);
  }

  /** Reads what `encode` wrote. The caller checks addresses and units. */
  decode(level: FormatLevel, first: number, count: number, source: Uint32Array, at: number): void {
    this.extend(first + count);
    const unitsAt = at + count * refWords;
    for (let index = 0; index < count; index += 1) {
      const refAt = at + index * refWords;
      const word = source[refAt]!;
      this.set(first + index, level.packsPageUnits ? word >>> unitShift : word, source, refAt + 1);
      this.units[first + index] = level.packsPageUnits
        ? word % unitsPerBlock
        : source[unitsAt + (index >>> 2)]! >>> (8 * (index & 3));
    }
  }

  /** Copies `count` entries of another list, from `first` on. */
  take(from: PageRefs, first: number, count: number): void {
    this.extend(first + count);
    const ref = new Uint32Array(refWords);
    for (let page = first; page < first + count; page += 1) {
      from.copy(page, ref, 0);
      this.set(page, ref[0]!, ref, 1);
      this.units[page] = from.unit(page);
    }
  }
}
