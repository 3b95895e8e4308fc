#include "pack.h"

namespace pacioli {

uint32_t used_words(const uint32_t* rows, size_t count) {
  uint32_t seen[packed_row_words] = {};
  for (const uint32_t* end = rows + count * packed_row_words; rows < end; rows += packed_row_words) {
    // Unrolled, the sums stay in vector registers.
#pragma GCC unroll 32
    for (unsigned word = 0; word < packed_row_words; word += 1) seen[word] |= rows[word];
  }
  uint32_t used = 0;
  for (unsigned word = 0; word < packed_row_words; word += 1) {
    if (seen[word] != 0) used |= uint32_t{1} << word;
  }
  return used;
}

void pack_rows(uint32_t* target, const uint32_t* rows, size_t count, uint32_t stored) {
  uint8_t words[packed_row_words];
  unsigned width = 0;
  for (unsigned word = 0; word < packed_row_words; word += 1) {
    if ((stored >> word & 1) != 0) words[width++] = static_cast<uint8_t>(word);
  }
  for (const uint32_t* end = rows + count * packed_row_words; rows < end; rows += packed_row_words) {
    for (unsigned at = 0; at < width; at += 1) *target++ = rows[words[at]];
  }
}

}  // namespace pacioli
