/**
 * Collects the sheets of a run that are to share a block of the grid (block-shape.ts), and decides how many do. This is
 * part of the format. A block takes sheets until it has `sheetsMax`, or the next one would overfill any of its parts.
 * Entries whose groups need over half of a block make no sheet.
 *
 * Invariant: the decision depends only on the entries after the run's last block. So a checkpoint stores nothing of open
 * sheets, and a start builds the same ones again.
 */
import { assert } from "../../core/assert.ts";
import {
  groupEntries,
  groupWords,
  readEntry,
} from "../../native/kernels/sorted-runs/entry-groups.ts";
import type { RunKernels } from "../../native/kernels/sorted-runs/run-kernels.ts";
import { blockHeaderWords, blockWords, partsPerBlock, partWords, payloadWords } from "../format.ts";
import { contentAt, firstGroupIn, groupsOf } from "./block-shape.ts";
import { entryWordsShort, sheetsLimit, sheetsMax } from "./options.ts";
import type { Run } from "./run.ts";

const sheetWordsMax = payloadWords / 2;
const groupsMax = sheetsLimit * groupsOf(payloadWords / entryWordsShort);

export class OpenSheets {
  /** The sheets, and the entries in them. */
  sheets = 0;
  entries = 0;
  /** So many of them, from the first, fill a block. No sheet is added until they are dropped. */
  due = 0;
  /** The groups of those sheets that fit one block, and of one more. */
  private readonly code = new Uint32Array(payloadWords + sheetWordsMax);
  /** Where each group begins in `code`, and then where the last one ends. */
  private readonly starts = new Uint16Array(groupsMax + 1);

  constructor(private readonly kernels: RunKernels) {}

  /** Adds the `count` entries at words[at] as the run's next sheet. Returns false if they make none. */
  add(run: Run, words: Uint32Array, at: number, count: number): boolean {
    assert(this.due === 0, "sheets that are due get their block first");
    const { code, starts } = this;
    const { entryWords } = run;
    const first = this.groupsIn(run, this.sheets);
    const from = starts[first]!;
    const used = this.kernels.packEntries(code, from, sheetWordsMax, words, at, count, entryWords);
    if (used < 0) return false;
    const end = first + groupsOf(count);
    for (let group = first; group < end; group += 1)
      starts[group + 1] = starts[group]! + groupWords(code, starts[group]!, entryWords);
    this.sheets += 1;
    this.entries += count;
    if (!this.fits(end)) this.due = this.sheets - 1;
    else if (this.sheets === sheetsMax(run.blockEntries)) this.due = this.sheets;
    return true;
  }

  private fits(groups: number): boolean {
    for (let part = 0; part < partsPerBlock; part += 1) {
      const first = firstGroupIn(part, groups);
      const end = firstGroupIn(part + 1, groups);
      const words = Math.ceil((end - first) / 2) + this.starts[end]! - this.starts[first]!;
      if (contentAt(part) + words > (part + 1) * partWords) return false;
    }
    return true;
  }

  /** The entries of the first so many sheets. */
  entriesIn(run: Run, sheets: number): number {
    return Math.min(this.entries, sheets * run.blockEntries);
  }

  private groupsIn(run: Run, sheets: number): number {
    const entries = this.entriesIn(run, sheets);
    const full = Math.floor(entries / run.blockEntries);
    return full * groupsOf(run.blockEntries) + groupsOf(entries % run.blockEntries);
  }

  /** Copies an entry of a sheet to target[at]. */
  copyEntry(run: Run, sheet: number, entry: number, target: Uint32Array, at: number): void {
    const from = this.starts[this.groupsIn(run, sheet) + Math.floor(entry / groupEntries)]!;
    readEntry(this.code, from, run.entryWords, entry % groupEntries, target, at);
  }

  /** Writes the entries of the first sheet to target[at …), for a plain block. */
  unpackFirst(run: Run, target: Uint32Array, at: number): void {
    const { code, kernels } = this;
    const count = this.entriesIn(run, 1);
    const isSound = kernels.unpackEntries(code, 0, code.length, target, at, count, run.entryWords);
    assert(isSound, "what was packed can be unpacked");
  }

  /** Fills the payload of the block at target[blockAt …) with the sheets that are due. */
  pack(run: Run, target: Uint32Array, blockAt: number): void {
    const { code, starts } = this;
    const groups = this.groupsIn(run, this.due);
    target.fill(0, blockAt + blockHeaderWords, blockAt + blockWords);
    for (let part = 0; part < partsPerBlock; part += 1) {
      const first = firstGroupIn(part, groups);
      const count = firstGroupIn(part + 1, groups) - first;
      const groupsAt = contentAt(part) + Math.ceil(count / 2);
      for (let place = 0; place < count; place += 1) {
        const at = groupsAt + starts[first + place]! - starts[first]!;
        target[blockAt + contentAt(part) + (place >>> 1)]! |= at << (16 * (place & 1));
      }
      target.set(code.subarray(starts[first], starts[first + count]), blockAt + groupsAt);
    }
  }

  /** The sheets that were due have their block. The one after them, if any, becomes the first. */
  drop(run: Run): void {
    const { code, starts } = this;
    const first = this.groupsIn(run, this.due);
    const end = this.groupsIn(run, this.sheets);
    const from = starts[first]!;
    code.copyWithin(0, from, starts[end]);
    for (let group = first; group <= end; group += 1) starts[group - first] = starts[group]! - from;
    this.entries -= this.entriesIn(run, this.due);
    this.sheets -= this.due;
    this.due = 0;
  }
}
