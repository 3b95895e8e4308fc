/**
 * The kernels that work on the entries of sorted runs: pure functions over words, in the addon (`native/sorted_runs/`)
 * and in TypeScript beside this file. Property tests check that the two agree; `kernels.ts` chooses.
 *
 * An entry is one little-endian integer of `entryWords` 32-bit words, 4 or 6, compared whole: words
 * 0 and 1 are a row, the others a key of 64 or 128 bits. Positions are in words, counts in entries
 * unless said otherwise. A range outside its array, and an output that overlaps an input, is an
 * error, and nothing is written then. Arrays over a SharedArrayBuffer are refused by the addon.
 */
import { nativeLayout } from "../../layout.ts";

/** Words of an entry with a key of 64 bits, and of one with 128 bits. */
export const entryWordsShort = nativeLayout.entryWordsShort;
export const entryWordsLong = nativeLayout.entryWordsLong;
/** The key follows the row. */
export const entryKeyAt = 2;
/** Words of an id: the key of a long entry. */
export { idWords } from "../../../core/limits.ts";

export const mergeInputsMax = nativeLayout.mergeInputsMax;
/** Words per input of a merge: where its next entry is, where it ends, 1 if more is to come. */
export const mergeCursorWords = 3;

/** Words of one filter: 9,216 bytes. */
export const filterWords = nativeLayout.filterWords;
/** Ids in one filter: as many entries as a block holds. */
export const filterIdsMax = nativeLayout.filterIdsMax;

/** Runs that a call can probe. */
export const probeRunsMax = nativeLayout.probeRunsMax;
/** Words per run: its blocks, where its fences begin, where its table begins. */
export const probeRunWords = 3;
/** Words of scratch memory per id. */
export const probeScratchWords = nativeLayout.probeScratchWords;
/** Words per candidate: index of the id, run, block. */
export const candidateWords = nativeLayout.candidateWords;

export interface RunKernels {
  /**
   * Writes the entries of `count` rows from `firstRow` on into `target`, which must have room for all. Their keys start
   * at source[at] and lie `stride` words apart. The masks select the bits of a key's first two words. A key that is zero
   * then gets no entry. Returns how many entries were written.
   */
  columnEntries(
    target: Uint32Array,
    targetAt: number,
    entryWords: number,
    firstRow: number,
    source: Uint32Array,
    at: number,
    stride: number,
    count: number,
    lowMask: number,
    highMask: number,
  ): number;

  /**
   * Sorts `count` entries in place, starting at `at`. `scratch` must have room for as many; its content afterwards is
   * undefined. Entries that are already sorted cost a single pass.
   */
  sortEntries(
    entries: Uint32Array,
    at: number,
    count: number,
    entryWords: number,
    scratch: Uint32Array,
  ): void;

  /**
   * Merges 1 to `mergeInputsMax` sorted inputs into `target`, from `targetAt` on, until it holds `room` entries, all
   * inputs are exhausted, or an input with more to come is exhausted. Input i is the range of `inputs[i]` that
   * `cursors` says (`mergeCursorWords` each); several may lie in one array. Moves the cursors and returns how many
   * entries were written. Equal entries are all kept, the earlier input's first.
   */
  mergeEntries(
    target: Uint32Array,
    targetAt: number,
    room: number,
    entryWords: number,
    inputs: readonly Uint32Array[],
    cursors: Uint32Array,
  ): number;

  /**
   * Writes at `filters[filterAt]` the filter of `count` ids, up to `filterIdsMax`: the words from
   * `at` on, and again every `stride` words, four or more. `seed` is a word.
   */
  buildFilter(
    filters: Uint32Array,
    filterAt: number,
    ids: Uint32Array,
    at: number,
    stride: number,
    count: number,
    seed: number,
  ): void;

  /** False only if the id at ids[at] is not among those of the filter. */
  probeFilter(
    filters: Uint32Array,
    filterAt: number,
    ids: Uint32Array,
    at: number,
    seed: number,
  ): boolean;

  /**
   * Finds the blocks of runs that may hold the ids at ids[offsets[0 … count)]. A run is a list of
   * blocks of long entries, no id twice. Run r, the youngest being 0, has
   *
   * - in `fences[r]` the first entry of each block and then the last entry of the run;
   * - in `tables[r]` a row per block, which names the slices of its filter in `pieces` (filter-slices.ts); an empty
   *   array names none;
   * - in `places` how many blocks, and where the fences and the table begin.
   *
   * A run without blocks has neither. Writes `stamp` into each row whose first slice is probed. Tables must not
   * overlap each other, any fences or the pieces; only their own run's fences are checked.
   *
   * Writes a candidate for each run whose range and slices do not exclude the id (`candidateWords` each), by index of
   * the id, then by run. Returns how many there are; those for which `candidates` has no room are not written.
   * `scratch` is `probeScratchWords` per id.
   */
  probeRuns(
    ids: Uint32Array,
    offsets: Uint32Array,
    count: number,
    fences: readonly Uint32Array[],
    tables: readonly Uint32Array[],
    places: Uint32Array,
    pieces: readonly Uint32Array[],
    seed: number,
    stamp: number,
    scratch: Uint32Array,
    candidates: Uint32Array,
  ): number;

  /**
   * The index of the first of `count` sorted entries that is not below the entry at key[keyAt];
   * `count` when all are. The first entry of a key is found with row 0.
   */
  searchEntries(
    entries: Uint32Array,
    at: number,
    count: number,
    entryWords: number,
    key: Uint32Array,
    keyAt: number,
  ): number;

  /**
   * Skips rows that only one of two ranges of sorted entries has. Each range has at least one entry, all with one key,
   * and may use either entry size. Walks up from their starts or down from their ends. Returns a row such that no
   * common row precedes it in that direction. This is the first common row or, if a range ends first, the row just past
   * that range's last, which may be −1.
   */
  passRows(
    a: Uint32Array,
    aAt: number,
    aCount: number,
    aWords: number,
    b: Uint32Array,
    bAt: number,
    bCount: number,
    bWords: number,
    ascending: boolean,
  ): number;

  /**
   * Encodes `count` entries in groups (entry-groups.ts), from code[codeAt] on. Returns the words used, or −1 if `room`
   * words are too few. Their content is then undefined.
   */
  packEntries(
    code: Uint32Array,
    codeAt: number,
    room: number,
    entries: Uint32Array,
    at: number,
    count: number,
    entryWords: number,
  ): number;

  /**
   * Decodes `count` entries, from the group at code[codeAt] on. Returns false if the `room` words there do not begin with
   * such groups. The entries are then undefined.
   */
  unpackEntries(
    code: Uint32Array,
    codeAt: number,
    room: number,
    entries: Uint32Array,
    at: number,
    count: number,
    entryWords: number,
  ): boolean;
}
