/**
 * Reads one or two pages of a page block without the others. It reads the wanted pages and the block's first page,
 * which the reference's checksum covers and which holds the checksums of the rest. A page that fails verification is
 * not served. The caller then reads the whole block, which identifies the fault and triggers a repair.
 */
import { assert } from "../../core/assert.ts";
import { pageSize } from "../../core/limits.ts";
import { Completion, Errno, type IoBuffer } from "../../io/io.ts";
import { pageWords, refWords } from "../format.ts";
import type { Grid } from "../grid/grid.ts";

/** Pages of a block that are worth reads of their own. */
export const pagesApartMax = 2;

/** A read of some pages of one block. Created once and reused. */
export class PageRead {
  readonly ref: Uint32Array = new Uint32Array(refWords);
  /** The units that are wanted, and how many there are. */
  readonly units: Uint8Array = new Uint8Array(pagesApartMax);
  count = 0;
  /** For the caller's own use: a tag for the block, and one for each page. */
  tag = 0;
  readonly pageTags: Uint32Array = new Uint32Array(pagesApartMax);
  /** After reading: the pages match the reference. */
  sound = false;
  pending = 0;
  readonly completions: readonly Completion[];

  /** @param wordAt - Memory of the block's first page; the wanted ones follow it. */
  constructor(
    readonly wordAt: number,
    reader: PageReader,
  ) {
    this.completions = Array.from(
      { length: 1 + pagesApartMax },
      () => new Completion((completion) => reader.pageDone(this, completion)),
    );
  }

  /** Where the wanted page number `index` stands. */
  pageAt(index: number): number {
    return this.wordAt + (1 + index) * pageWords;
  }
}

export class PageReader {
  readonly buffer: IoBuffer;
  private readonly idle: PageRead[] = [];

  /**
   * @param depth - Blocks of which pages are read at the same time.
   * @param onRead - The read has ended. Its pages stay valid until another read is taken.
   */
  constructor(
    private readonly grid: Grid,
    private readonly depth: number,
    private readonly onRead: (read: PageRead) => void,
  ) {
    const pages = 1 + pagesApartMax;
    this.buffer = grid.io.allocate(depth * pages * pageSize);
    for (let index = 0; index < depth; index += 1) {
      this.idle.push(new PageRead(index * pages * pageWords, this));
    }
  }

  /** A read to fill in and to `start`, or null when all are in flight. */
  take(): PageRead | null {
    return this.idle.pop() ?? null;
  }

  get busy(): boolean {
    return this.idle.length < this.depth;
  }

  start(read: PageRead): void {
    assert(read.count >= 1 && read.count <= pagesApartMax, "some pages are wanted");
    read.sound = true;
    read.pending = 1 + read.count;
    for (let index = 0; index < 1 + read.count; index += 1) {
      const unit = index === 0 ? 0 : read.units[index - 1]!;
      this.grid.readPart(
        read.completions[index]!,
        this.buffer,
        read.wordAt * 4 + index * pageSize,
        read.ref[0]!,
        unit * pageSize,
        pageSize,
      );
    }
  }

  /** Internal: one of the read's completions. */
  pageDone(read: PageRead, { result }: Completion): void {
    if (!this.grid.endRead()) return;
    // The backend is stopping: no verdict on the block. The read stays open.
    if (result === Errno.canceled) return;
    if (result !== pageSize) read.sound = false;
    read.pending -= 1;
    if (read.pending > 0) return;
    if (read.sound) read.sound = this.verify(read);
    this.idle.push(read);
    this.onRead(read);
  }

  private verify(read: PageRead): boolean {
    const { seals } = this.grid;
    if (!seals.startsBlock(this.buffer, read.wordAt, read.ref)) return false;
    for (let index = 0; index < read.count; index += 1) {
      const at = read.pageAt(index);
      if (!seals.hasPage(this.buffer, read.wordAt, read.units[index]!, at)) return false;
    }
    return true;
  }
}
