// Sorting index entries: see src/native/kernels/sorted-runs/kernels.ts.
#pragma once

#include <cstddef>
#include <cstdint>

namespace pacioli {

// Sorts `count` entries of `words` (4 or 6) words in place. `scratch` has room for as many entries and does not overlap
// them; its content afterwards is undefined.
void sort_entries(uint32_t* entries, size_t count, unsigned words, uint32_t* scratch);

}  // namespace pacioli
