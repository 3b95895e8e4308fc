// A filter tells whether an id may be among the ids of one block of entries; "no" is certain. See
// src/native/kernels/sorted-runs/filter.ts for the design. Both compute the same hashes and bits.
#pragma once

#include <cstddef>
#include <cstdint>

namespace pacioli {

// Of one filter. A lane is a word, a bucket eight of them: one bit of each stands for an id.
constexpr size_t filter_words = 2304;
constexpr size_t filter_lanes = 8;
constexpr uint32_t filter_buckets = filter_words / filter_lanes;
// More ids would cause too many false positives.
constexpr size_t filter_ids_max = 2720;

// In memory a filter is cut into slices, each with two lanes of every bucket: see filter-slices.ts.
constexpr size_t slice_lanes = 2;
constexpr size_t filter_slices = filter_lanes / slice_lanes;
constexpr size_t slice_words = filter_words / filter_slices;

struct FilterHash {
  // Offset of the bucket's first word.
  uint32_t word;
  uint32_t lanes;
};

inline uint32_t filter_mix(uint32_t hash) {
  hash ^= hash >> 16;
  hash *= 0x7feb'352d;
  hash ^= hash >> 15;
  hash *= 0x846c'a68b;
  return hash ^ (hash >> 16);
}

inline FilterHash filter_hash(const uint32_t* id, uint32_t seed) {
  uint32_t bucket = seed ^ 0x9159'015b;
  uint32_t lanes = seed ^ 0x152f'ecd9;
  for (unsigned index = 0; index < 4; index += 1) {
    bucket = (bucket ^ id[index]) * 0xcbbb'9d5du;
    bucket ^= bucket >> 15;
    lanes = (lanes ^ id[3 - index]) * 0x6733'2667u;
    lanes ^= lanes >> 15;
  }
  const uint64_t scaled = static_cast<uint64_t>(filter_mix(bucket)) * filter_buckets;
  return {static_cast<uint32_t>(scaled >> 32) * static_cast<uint32_t>(filter_lanes),
          filter_mix(lanes)};
}

// Odd, from the square roots of the first primes.
constexpr uint32_t filter_salts[filter_lanes] = {0x6a09'e667, 0xbb67'ae85, 0x3c6e'f373,
                                                 0xa54f'f53b, 0x510e'527f, 0x9b05'688d,
                                                 0x1f83'd9ab, 0x5be0'cd19};

inline uint32_t filter_bit(uint32_t lanes, size_t lane) {
  return uint32_t{1} << ((lanes * filter_salts[lane]) >> 27);
}

// Whether the two bits of `lanes` that belong to a slice are set in `pair`, that slice's part of the bucket.
inline bool slice_contains(const uint32_t* pair, size_t slice, uint32_t lanes) {
  const size_t lane = slice * slice_lanes;
  return ((~pair[0] & filter_bit(lanes, lane)) | (~pair[1] & filter_bit(lanes, lane + 1))) == 0;
}

// Whether all bits of `lanes` are set in a bucket.
inline bool filter_contains(const uint32_t* bucket, uint32_t lanes) {
  for (size_t slice = 0; slice < filter_slices; slice += 1) {
    if (!slice_contains(bucket + slice * slice_lanes, slice, lanes)) return false;
  }
  return true;
}

// Writes the filter of `count` ids (filter_ids_max at most), one every `stride` words.
void build_filter(uint32_t* filter, const uint32_t* ids, size_t stride, size_t count,
                  uint32_t seed);

bool probe_filter(const uint32_t* filter, const uint32_t* id, uint32_t seed);

}  // namespace pacioli
