// Passing rows that only one of two lists has: see src/native/kernels/sorted-runs/run-kernels.ts.
#pragma once

#include <cstddef>
#include <cstdint>

namespace pacioli {

// Entries of one key, `words` (4 or 6) words each, one or more of them.
struct RowRange {
  const uint32_t* entries;
  size_t count;
  unsigned words;
};

// The first row that both have, going up from their beginnings or down from their ends; or the one
// next to the last row of the range that ends first, which may be −1.
int64_t pass_rows(const RowRange& a, const RowRange& b, bool ascending);

}  // namespace pacioli
