/**
 * The blocks that this process knows to be in the data file. Each was read and verified, or came from another replica
 * and was submitted to the disk. A replica that fetches a checkpoint while its cluster moves on to newer ones need not
 * read or fetch these blocks again.
 *
 * The set is valid as long as nothing else writes to the grid and every write succeeds; a failed write ends the
 * process. The set is not persisted: after a crash the file is read again.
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
