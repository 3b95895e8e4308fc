/**
 * A set of block addresses, with one bit per address up to the highest. A `Set` holds at most 2^24 entries, which is 1
 * TiB of blocks.
 */
export class AddressSet {
  private bits: Uint32Array = new Uint32Array(0);

  /** Returns false when the address was there already. */
  add(address: number): boolean {
    const word = (address - 1) >>> 5;
    const bit = 1 << ((address - 1) & 31);
    if (word >= this.bits.length) {
      const larger = new Uint32Array(Math.max(this.bits.length * 2, word + 1, 64));
      larger.set(this.bits);
      this.bits = larger;
    }
    if ((this.bits[word]! & bit) !== 0) return false;
    this.bits[word] = this.bits[word]! | bit;
    return true;
  }

  has(address: number): boolean {
    const word = (address - 1) >>> 5;
    return word < this.bits.length && (this.bits[word]! & (1 << ((address - 1) & 31))) !== 0;
  }

  clear(): void {
    this.bits.fill(0);
  }
}
