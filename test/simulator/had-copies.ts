/**
 * Which contents each voter's file has had intact: prepares, stored replies and blocks, by their checksum. budget.ts
 * allows a fault if another file has had what the fault destroys.
 *
 * Invariant: only a fault takes a content off the record. What a replica overwrites itself, as in a state sync, still
 * counts as its copy. So a replica that throws away a last copy is not spared the fault that shows it.
 */
import { sectorSize } from "../../src/core/limits.ts";
import { isReserved, scratchMemory } from "../../src/wal/headers.ts";
import { type Atlas, Zone } from "./atlas.ts";
import { checksumNumber } from "./checkers/disk-facts.ts";
import type { Place } from "./place.ts";

const sector = scratchMemory(sectorSize);

/** Stands for whatever a place holds that was never written. No other file has had it. */
const unknown = -1;

class FileRecord {
  readonly had = new Set<number>();
  /** By offset of a place: its last durable content, and that of its last write, which may not have arrived. */
  readonly durable = new Map<number, number>();
  readonly submitted = new Map<number, number>();
  /** By offset of a damaged place, until it gets a new content: what it may have held. */
  readonly wounds = new Map<number, number[]>();

  contentsAt(fileAt: number): number[] {
    const submitted = this.submitted.get(fileAt) ?? unknown;
    return [submitted, this.durable.get(fileAt) ?? submitted];
  }
}

export class HadCopies {
  private readonly files = new Map<Place, FileRecord>();

  constructor(private readonly atlas: Atlas) {}

  /** Whether one of `holders` has had what this place of `place` holds. */
  hasCopy(place: Place, fileAt: number, holders: readonly Place[]): boolean {
    return this.haveHad(holders, this.fileOf(place).contentsAt(fileAt));
  }

  /** Whether everything that damage has taken from one of these files has been intact on another of them. */
  coverEachOther(places: readonly Place[]): boolean {
    return places.every((place) => {
      const others = places.filter((other) => other !== place);
      return [...this.fileOf(place).wounds.values()].every((lost) => this.haveHad(others, lost));
    });
  }

  private haveHad(holders: readonly Place[], contents: readonly number[]): boolean {
    return contents.every((each) => holders.some((holder) => this.fileOf(holder).had.has(each)));
  }

  onSubmitted(place: Place, fileAt: number, words: Uint32Array, at: number, count: number): void {
    for (let offset = 0; offset < 4 * count && this.beginsPlace(fileAt + offset);) {
      const content = this.contentOf(fileAt + offset, words, at + offset / 4);
      if (content !== null) this.fileOf(place).submitted.set(fileAt + offset, content);
      offset += this.atlas.sizeOf(this.atlas.areaAt(fileAt).zone);
    }
  }

  onDurable(place: Place, fileAt: number): void {
    if (!this.beginsPlace(fileAt)) return;
    place.disk.peekStable(fileAt / sectorSize, sector.words, 0);
    const content = this.contentOf(fileAt, sector.words, 0);
    if (content === null) return;
    const file = this.fileOf(place);
    file.durable.set(fileAt, content);
    file.had.add(content);
    file.wounds.delete(fileAt);
  }

  onDamaged(place: Place, fileAt: number): void {
    if (!this.beginsPlace(fileAt)) return;
    const file = this.fileOf(place);
    const contents = file.contentsAt(fileAt);
    for (const content of contents) file.had.delete(content);
    file.wounds.set(fileAt, contents);
  }

  onLost(place: Place): void {
    this.files.delete(place);
  }

  /** Null for a slot that recovery empties, which repairs nothing. */
  private contentOf(fileAt: number, words: Uint32Array, at: number): number | null {
    const bytes = new Uint8Array(words.buffer, words.byteOffset);
    const isSlot = this.atlas.areaAt(fileAt).zone === Zone.prepares;
    return isSlot && isReserved(bytes, 4 * at) ? null : checksumNumber(words, at);
  }

  private beginsPlace(fileAt: number): boolean {
    const { zone, index } = this.atlas.areaAt(fileAt);
    return zone >= Zone.prepares && this.atlas.startOf(zone, index) === fileAt;
  }

  private fileOf(place: Place): FileRecord {
    if (!this.files.has(place)) this.files.set(place, new FileRecord());
    return this.files.get(place)!;
  }
}
