/**
 * Which blocks are in the data file, as far as this process has seen: each was read and verified, or came
 * from another replica and was handed to the disk. While a replica fetches a checkpoint and its cluster goes
 * on to newer ones, this is what it need not read or fetch again.
 *
 * It holds for as long as nobody else writes to the grid and every write succeeds; a failed one ends the process.
 * Nothing of it is kept: after a crash the file is read again.
 *
 * Memory: 16 bytes per block of the grid, in chunks, as addresses come up.
 */
const chunkBlocks = 4096;
const checksumWords = 4;

export class KnownBlocks {
  private readonly chunks: (Uint32Array | undefined)[] = [];

  /** The block with this reference (address, checksum) is in the file. */
  add(ref: Uint32Array): void {
    const index = ref[0]! - 1;
    const chunk = Math.floor(index / chunkBlocks);
    this.chunks[chunk] ??= new Uint32Array(chunkBlocks * checksumWords);
    const at = (index % chunkBlocks) * checksumWords;
    for (let word = 0; word < checksumWords; word += 1) {
      this.chunks[chunk][at + word] = ref[1 + word]!;
    }
  }

  has(ref: Uint32Array): boolean {
    const index = ref[0]! - 1;
    const words = this.chunks[Math.floor(index / chunkBlocks)];
    if (words === undefined) return false;
    const at = (index % chunkBlocks) * checksumWords;
    for (let word = 0; word < checksumWords; word += 1) {
      if (words[at + word] !== ref[1 + word]) return false;
    }
    return true;
  }
}
