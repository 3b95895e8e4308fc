// Entries from one field of consecutive records: see src/native/kernels/sorted-runs/run-kernels.ts.
#pragma once

#include <cstddef>
#include <cstdint>

namespace pacioli {

// `count` keys, `stride` words apart. The first belongs to `first_row`.
struct Column {
  const uint32_t* keys;
  size_t stride;
  size_t count;
  uint64_t first_row;
  uint64_t mask; // Of a key's lower 64 bits.
};

// Writes an entry of `words` (4 or 6) words for each key that is not zero. Returns how many.
size_t column_entries(const Column& column, unsigned words, uint32_t* target);

}  // namespace pacioli
