#include "column.h"

#include "../check.h"
#include "entry.h"

namespace pacioli {
namespace {

// Takes a copy of the column, which stays in registers: the stores could alias a reference.
template <unsigned words>
size_t copy_keys(const Column column, uint32_t* target) {
  size_t written = 0;
  for (size_t index = 0; index < column.count; index += 1) {
    const uint32_t* key = column.keys + index * column.stride;
    const uint64_t row = column.first_row + index;
    const uint64_t low = load64(key) & column.mask;
    const uint64_t high = words == entry_words_long ? load64(key + 2) : 0;
    if ((low | high) == 0) continue;
    uint32_t* entry = target + written * words;
    std::memcpy(entry, &row, sizeof(row));
    std::memcpy(entry + row_words, &low, sizeof(low));
    if constexpr (words == entry_words_long) std::memcpy(entry + row_words + 2, &high, sizeof(high));
    written += 1;
  }
  return written;
}

}  // namespace

size_t column_entries(const Column& column, unsigned words, uint32_t* target) {
  CHECK(words == entry_words_short || words == entry_words_long);
  return words == entry_words_short ? copy_keys<entry_words_short>(column, target)
                                    : copy_keys<entry_words_long>(column, target);
}

}  // namespace pacioli
