/**
 * The TypeScript implementation of the filters: split-block Bloom filters. A filter is 288 buckets of eight words. A
 * first hash of the id chooses the bucket, a second one a bit in each of its words: five bits of the hash times an odd
 * constant per word. All bits are set for an id of the filter, so a clear bit proves that the id is absent.
 * Lookups keep filters in another order of words: see filter-slices.ts.
 *
 * With 2,720 ids, 9.4 per bucket on average, theory has 86 false positives in a million.
 *
 * Both hashes take the id's words one by one, each step a bijection of the word and of the hash so
 * far: ids that differ in one word only never collide, as sequential ones do not. The second takes
 * the words in the other order. 32-bit multiplications are all they need.
 */
import { assert } from "../../../core/assert.ts";
import { assertDisjoint, assertRange, assertSeed } from "./ranges.ts";
import { filterIdsMax, filterWords, idWords } from "./run-kernels.ts";

const lanes = 8;
const buckets = filterWords / lanes;

/** Odd, from the square roots of the first primes. */
const salts = Int32Array.of(
  0x6a09e667,
  0xbb67ae85,
  0x3c6ef373,
  0xa54ff53b,
  0x510e527f,
  0x9b05688d,
  0x1f83d9ab,
  0x5be0cd19,
);

/** Mixes the hash so that every input bit affects every output bit. */
function mix(hash: number): number {
  let mixed = hash ^ (hash >>> 16);
  mixed = Math.imul(mixed, 0x7feb352d);
  mixed ^= mixed >>> 15;
  mixed = Math.imul(mixed, 0x846ca68b);
  return mixed ^ (mixed >>> 16);
}

/** The first word of the id's bucket, counted from the filter's first. */
export function filterBucket(ids: Uint32Array, at: number, seed: number): number {
  let hash = seed ^ 0x9159015b;
  for (let word = 0; word < idWords; word += 1) {
    hash = Math.imul(hash ^ ids[at + word], 0xcbbb9d5d);
    hash ^= hash >>> 15;
  }
  return Math.floor(((mix(hash) >>> 0) * buckets) / 2 ** 32) * lanes;
}

/** The hash from which the bits inside the bucket come. */
export function filterLanes(ids: Uint32Array, at: number, seed: number): number {
  let hash = seed ^ 0x152fecd9;
  for (let word = idWords - 1; word >= 0; word -= 1) {
    hash = Math.imul(hash ^ ids[at + word], 0x67332667);
    hash ^= hash >>> 15;
  }
  return mix(hash);
}

/** Whether the bit of `hash` for a lane is set in that lane's word. */
export function laneContains(word: number, lane: number, hash: number): boolean {
  return (word & (1 << (Math.imul(hash, salts[lane]) >>> 27))) !== 0;
}

/** Whether the bits of `hash` are all set in the bucket at filters[at]. */
function filterContains(filters: Uint32Array, at: number, hash: number): boolean {
  for (let lane = 0; lane < lanes; lane += 1) {
    if (!laneContains(filters[at + lane], lane, hash)) return false;
  }
  return true;
}

export function buildFilterPortable(
  filters: Uint32Array,
  filterAt: number,
  ids: Uint32Array,
  at: number,
  stride: number,
  count: number,
  seed: number,
): void {
  assertRange(filters, filterAt, 1, filterWords);
  assertRange(ids, at, 0, 1);
  assert(
    Number.isSafeInteger(count) && count >= 0 && count <= filterIdsMax,
    "a filter has a limit",
  );
  assert(Number.isSafeInteger(stride) && stride >= idWords, "ids do not overlap");
  assertSeed(seed);
  if (count > 0) {
    const length = (count - 1) * stride + idWords;
    assertRange(ids, at, length, 1);
    assertDisjoint(filters, filterAt, filterWords, ids, at, length);
  }
  filters.fill(0, filterAt, filterAt + filterWords);
  for (let index = 0; index < count; index += 1) {
    const idAt = at + index * stride;
    const bucket = filterAt + filterBucket(ids, idAt, seed);
    const hash = filterLanes(ids, idAt, seed);
    for (let lane = 0; lane < lanes; lane += 1) {
      filters[bucket + lane] |= 1 << (Math.imul(hash, salts[lane]) >>> 27);
    }
  }
}

export function probeFilterPortable(
  filters: Uint32Array,
  filterAt: number,
  ids: Uint32Array,
  at: number,
  seed: number,
): boolean {
  assertRange(filters, filterAt, 1, filterWords);
  assertRange(ids, at, 1, idWords);
  assertSeed(seed);
  const bucket = filterAt + filterBucket(ids, at, seed);
  return filterContains(filters, bucket, filterLanes(ids, at, seed));
}
