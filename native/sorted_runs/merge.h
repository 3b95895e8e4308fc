// Merging sorted entries: see src/native/kernels/sorted-runs/kernels.ts.
#pragma once

#include <cstddef>
#include <cstdint>

namespace pacioli {

constexpr unsigned merge_inputs_max = 8;

// Entries from `at` to `end`. `more` says that others follow that are not in memory yet.
struct MergeInput {
  const uint32_t* at;
  const uint32_t* end;
  bool more;
};

// Moves the smallest heads of `count` inputs (1 to merge_inputs_max) into `target`, until it holds `room` entries, all
// inputs are exhausted, or an input with more to come is exhausted. For equal heads, the earlier input goes first.
// Advances each `at`, and returns the number of entries written.
size_t merge_entries(MergeInput* inputs, unsigned count, unsigned words, uint32_t* target,
                     size_t room);

}  // namespace pacioli
