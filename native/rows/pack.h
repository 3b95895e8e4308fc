// Rows without the words that are zero in all of them: see src/native/kernels/row-kernels.ts.
#pragma once

#include <cstddef>
#include <cstdint>

namespace pacioli {

// Words of a row that can be packed: one for each bit of a word set.
constexpr unsigned packed_row_words = 32;

// Bit w is set if word w is not zero in one of the `count` rows.
uint32_t used_words(const uint32_t* rows, size_t count);

// Copies the words of each row whose bits are set in `stored`. Target and rows do not overlap.
void pack_rows(uint32_t* target, const uint32_t* rows, size_t count, uint32_t stored);

}  // namespace pacioli
