/**
 * Reads blocks for other replicas. A block is sent only if it was read from the file and is the requested block, byte
 * for byte. Anything else does not count as an answer.
 */
import { assert } from "../../core/assert.ts";
import { blockSize } from "../../core/limits.ts";
import { Completion, type IoBuffer } from "../../io/io.ts";
import type { Grid } from "./grid.ts";

/** Returns false if no block can be at this address, or none is there yet. The address is untrusted input. */
export function mayHold(grid: Grid, address: number): boolean {
  return address >= 1 && address <= grid.freeSet.blocksMax && !grid.isUnwritten(address);
}

/** One read at a time. Its owner creates it once and reuses it. */
export class BlockRead {
  busy = false;
  address = 0;
  readonly checksum: Uint32Array = new Uint32Array(4);
  private buffer: IoBuffer | null = null;
  private bufferAt = 0;
  private readonly completion: Completion;

  /**
   * @param storage - The storage engine, open.
   * @param onDone - True: the block is in the buffer. False: this replica does not have it.
   */
  constructor(
    private readonly storage: { readonly grid: Grid },
    private readonly onDone: (found: boolean) => void,
  ) {
    this.completion = new Completion(() => this.readDone());
  }

  /**
   * Reads the block at `address` with this checksum: untrusted input. `onDone` is called later, never synchronously.
   * @param bufferAt - Byte offset, a multiple of the sector size.
   * @returns False when no such block can be here; nothing was started.
   */
  start(
    address: number,
    checksums: Uint32Array,
    checksumAt: number,
    buffer: IoBuffer,
    bufferAt: number,
  ): boolean {
    assert(!this.busy, "one read at a time");
    const { grid } = this.storage;
    if (grid.halted || !mayHold(grid, address)) return false;
    this.busy = true;
    this.address = address;
    for (let word = 0; word < 4; word += 1) this.checksum[word] = checksums[checksumAt + word]!;
    this.buffer = buffer;
    this.bufferAt = bufferAt;
    grid.read(this.completion, buffer, bufferAt, address);
    return true;
  }

  private readDone(): void {
    const { grid } = this.storage;
    if (!grid.endRead()) return;
    const { buffer, bufferAt, address, checksum } = this;
    assert(buffer !== null, "a read in flight has a buffer");
    this.busy = false;
    this.buffer = null;
    const found =
      this.completion.result === blockSize &&
      grid.seals.matches(buffer, bufferAt / 4, address, checksum, 0);
    this.onDone(found);
  }
}
