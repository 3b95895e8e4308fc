/**
 * Caches the part checksums of blocks that were recently written, or whose first part was recently read. With them a
 * part can be verified without another read. The cache is direct-mapped: a block's address selects its slot, and the
 * next block that maps there evicts it. Addresses are dense, so blocks do not collide until they outnumber the slots.
 *
 * Every entry was verified against a reference and is found only by reference: another block at the same address has
 * another checksum. So reusing an address needs no invalidation.
 */
import { blockLayout, partChecksumWords } from "../format.ts";

/** Address, the first three words of the block's checksum, the checksums of the parts. */
const placeWords = 32;
const placeChecksumAt = 4;
const placesMin = 64;
/** These places take 2 GiB, which is enough for a grid of 1 TiB. */
const placesMax = 2 ** 24;

const at = blockLayout.word;

export class PartChecksums {
  private readonly words: Uint32Array;
  private readonly mask: number;

  /** @param sizeBytes - Memory to use; rounded down to a power of two, but some is always taken. */
  constructor(sizeBytes: number, allocateWords: (count: number) => Uint32Array) {
    let places = placesMin;
    while (places < placesMax && places * 2 * placeWords * 4 <= sizeBytes) places *= 2;
    this.mask = places - 1;
    this.words = allocateWords(places * placeWords);
  }

  /** Caches the checksums of the block whose verified first part is at words[blockAt …). */
  note(words: Uint32Array, blockAt: number): void {
    const own = this.words;
    const address = words[blockAt + at.address]!;
    const placeAt = (address & this.mask) * placeWords;
    own[placeAt] = address;
    for (let word = 0; word < placeChecksumAt - 1; word += 1) {
      own[placeAt + 1 + word] = words[blockAt + word]!;
    }
    for (let word = 0; word < partChecksumWords; word += 1) {
      own[placeAt + placeChecksumAt + word] = words[blockAt + at.partChecksums + word]!;
    }
  }

  /** Copies the part checksums of the block with this reference to target[0 …). Returns false if they are unknown. */
  copy(ref: Uint32Array, target: Uint32Array): boolean {
    const own = this.words;
    const placeAt = (ref[0]! & this.mask) * placeWords;
    for (let word = 0; word < placeChecksumAt; word += 1) {
      if (own[placeAt + word] !== ref[word]) return false;
    }
    for (let word = 0; word < partChecksumWords; word += 1) {
      target[word] = own[placeAt + placeChecksumAt + word]!;
    }
    return true;
  }
}
