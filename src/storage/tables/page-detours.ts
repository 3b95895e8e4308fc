/**
 * The pages whose content on disk is not where the last freeze placed them: pages written early since then, and pages
 * that the freeze is still moving. The checkpoint's own references must not change while it is written and read.
 *
 * Memory is allocated in chunks, as pages need it. Most ledgers have no detours at all.
 */
import { refWords } from "../format.ts";

const chunkShift = 10;
const chunkPages = 2 ** chunkShift;
/** The reference, then the unit. Address 0: no detour. */
const entryWords = refWords + 1;

export class PageDetours {
  private readonly chunks: (Uint32Array | null)[] = [];
  private count = 0;

  /** The address of the page's block, or 0 if it has no detour. */
  address(page: number): number {
    return this.chunks[page >>> chunkShift]?.[entryAt(page)] ?? 0;
  }

  /** Copies the reference of a page that has a detour, and returns its unit. */
  locate(page: number, ref: Uint32Array): number {
    const chunk = this.chunks[page >>> chunkShift]!;
    const at = entryAt(page);
    for (let word = 0; word < refWords; word += 1) ref[word] = chunk[at + word]!;
    return chunk[at + refWords]!;
  }

  /** @param checksums - The block's checksum is at checksums[checksumAt]. */
  set(
    page: number,
    address: number,
    unit: number,
    checksums: Uint32Array,
    checksumAt: number,
  ): void {
    const { chunks } = this;
    while (chunks.length <= page >>> chunkShift) chunks.push(null);
    chunks[page >>> chunkShift] ??= new Uint32Array(chunkPages * entryWords);
    const chunk = chunks[page >>> chunkShift]!;
    const at = entryAt(page);
    if (chunk[at] === 0) this.count += 1;
    chunk[at] = address;
    for (let word = 1; word < refWords; word += 1)
      chunk[at + word] = checksums[checksumAt + word - 1]!;
    chunk[at + refWords] = unit;
  }

  /** Removes a detour that exists. */
  remove(page: number): void {
    this.chunks[page >>> chunkShift]![entryAt(page)] = 0;
    this.count -= 1;
    if (this.count === 0) this.chunks.length = 0;
  }

  /** The first page from `from` on that has a detour, or −1. */
  next(from: number): number {
    if (this.count === 0) return -1;
    for (let page = from; page >>> chunkShift < this.chunks.length; page += 1) {
      const chunk = this.chunks[page >>> chunkShift]!;
      if (chunk === null) page += chunkPages - 1 - (page % chunkPages);
      else if (chunk[entryAt(page)] !== 0) return page;
    }
    return -1;
  }
}

function entryAt(page: number): number {
  return (page & (chunkPages - 1)) * entryWords;
}
