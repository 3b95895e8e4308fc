/**
 * A filter in memory is cut into four *slices*. Slice k holds words 2k and 2k + 1 of every bucket (filter.ts), so it
 * tests two of an id's eight bits and is a filter by itself. Each slice lets about one absent id in twelve pass. A
 * filter can thus give up memory a quarter at a time, and never denies an id that it has.
 *
 * Slices lie in *pieces* of memory. A run's *table* has a row per block:
 *
 *   word 0     the stamp of the last probe that used the block's filter
 *   words 1–4  the places of its slices; the first word that names no slice ends the list
 */
import { nativeLayout } from "../../layout.ts";
import { filterWords } from "./run-kernels.ts";

export const filterSlices = nativeLayout.filterSlices;
export const sliceWords = filterWords / filterSlices;
export const sliceRowWords = 1 + filterSlices;
export const slicePiecesMax = nativeLayout.slicePiecesMax;
/** A place holds the slice's position within its piece in this many bits. */
export const sliceIndexBits = nativeLayout.sliceIndexBits;

/** Words of a bucket that one slice holds. */
export const sliceLanes = 2;

/** The place of slice number `index` of a piece. Never 0. */
export function slicePlace(piece: number, index: number): number {
  return (piece << sliceIndexBits) + index + 1;
}

export function pieceOf(place: number): number {
  return (place - 1) >>> sliceIndexBits;
}

export function indexInPiece(place: number): number {
  return (place - 1) & ((1 << sliceIndexBits) - 1);
}

/** Copies a slice of the filter at filters[filterAt] to target[at …). */
export function cutSlice(
  target: Uint32Array,
  at: number,
  filters: Uint32Array,
  filterAt: number,
  slice: number,
): void {
  let from = filterAt + slice * sliceLanes;
  for (let to = at; to < at + sliceWords; to += sliceLanes) {
    target[to] = filters[from];
    target[to + 1] = filters[from + 1];
    from += filterSlices * sliceLanes;
  }
}
