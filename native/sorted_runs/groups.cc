#include "groups.h"

#include <algorithm>
#include <array>
#include <utility>

#include "../check.h"
#include "entry.h"

namespace pacioli {
namespace {

constexpr unsigned group_entries = 32;

// With a constant width, all shifts and branches of a column are known when it is compiled.
template <unsigned width>
void pack_column(uint32_t* column, const uint32_t* values, size_t stride, uint32_t base) {
  uint64_t bits = 0;
  unsigned used = 0;
#pragma GCC unroll 32
  for (unsigned place = 0; place < group_entries; place += 1) {
    bits |= static_cast<uint64_t>(values[place * stride] - base) << used;
    used += width;
    if (used < 32) continue;
    *column++ = static_cast<uint32_t>(bits);
    bits >>= 32;
    used -= 32;
  }
}

template <unsigned width>
void unpack_column(const uint32_t* column, uint32_t* values, size_t stride, uint32_t base) {
  uint64_t bits = 0;
  unsigned left = 0;
#pragma GCC unroll 32
  for (unsigned place = 0; place < group_entries; place += 1) {
    if (left < width) {
      bits |= static_cast<uint64_t>(*column++) << left;
      left += 32;
    }
    values[place * stride] = base + static_cast<uint32_t>(bits & ((uint64_t{1} << width) - 1));
    bits >>= width;
    left -= width;
  }
}

struct Coder {
  decltype(&pack_column<1>) pack;
  decltype(&unpack_column<1>) unpack;
};

template <unsigned... index>
constexpr std::array<Coder, 32> make_coders(std::integer_sequence<unsigned, index...>) {
  return {Coder{pack_column<index + 1>, unpack_column<index + 1>}...};
}

// The coder of a width is at that width minus one.
constexpr auto coders = make_coders(std::make_integer_sequence<unsigned, 32>());

// Four words with their highest bits turned, because every x86-64 compares only signed ones in a single instruction.
using Lanes = int32_t __attribute__((vector_size(16)));

// Finds the lowest and highest values of four neighbouring words in a group.
void bounds(const uint32_t* values, size_t stride, uint32_t* lowest, uint32_t* highest) {
  const Lanes turn = {INT32_MIN, INT32_MIN, INT32_MIN, INT32_MIN};
  Lanes low = ~turn;
  Lanes high = turn;
#pragma GCC unroll 8
  for (unsigned place = 0; place < group_entries; place += 2) {
    Lanes a;
    Lanes b;
    std::memcpy(&a, values + place * stride, sizeof(a));
    std::memcpy(&b, values + (place + 1) * stride, sizeof(b));
    a ^= turn;
    b ^= turn;
    const Lanes swap = (a ^ b) & (a > b);
    a ^= swap;
    b ^= swap;
    low ^= (low ^ a) & (low > a);
    high ^= (high ^ b) & (b > high);
  }
  low ^= turn;
  high ^= turn;
  std::memcpy(lowest, &low, sizeof(low));
  std::memcpy(highest, &high, sizeof(high));
}

template <unsigned words>
ptrdiff_t pack(uint32_t* code, size_t room, const uint32_t* entries, size_t count) {
  constexpr unsigned width_words = (words + 3) / 4;
  size_t used = 0;
  for (size_t first = 0; first < count; first += group_entries) {
    const uint32_t* group = entries + first * words;
    uint32_t filled[group_entries * words];
    if (count - first < group_entries) {
      for (size_t place = 0; place < group_entries; place += 1) {
        const size_t from = std::min(place, count - first - 1);
        std::memcpy(filled + place * words, group + from * words, sizeof(Entry<words>));
      }
      group = filled;
    }
    uint32_t bases[words];
    uint32_t highest[words];
    bounds(group, words, bases, highest);
    if constexpr (words > 4) bounds(group + words - 4, words, bases + words - 4, highest + words - 4);
    uint8_t widths[4 * width_words] = {};
    size_t size = width_words + words;
    for (unsigned word = 0; word < words; word += 1) {
      widths[word] = static_cast<uint8_t>(std::bit_width(highest[word] - bases[word]));
      size += widths[word];
    }
    if (size > room - used) return -1;
    std::memcpy(code + used, widths, sizeof(widths));
    std::memcpy(code + used + width_words, bases, sizeof(bases));
    used += width_words + words;
    for (unsigned word = words; word-- > 0;) {
      if (widths[word] > 0) coders[widths[word] - 1].pack(code + used, group + word, words, bases[word]);
      used += widths[word];
    }
  }
  return static_cast<ptrdiff_t>(used);
}

template <unsigned words>
bool unpack(const uint32_t* code, size_t room, uint32_t* entries, size_t count) {
  constexpr unsigned width_words = (words + 3) / 4;
  size_t used = 0;
  for (size_t first = 0; first < count; first += group_entries) {
    if (width_words + words > room - used) return false;
    uint8_t widths[4 * width_words];
    uint32_t bases[words];
    std::memcpy(widths, code + used, sizeof(widths));
    std::memcpy(bases, code + used + width_words, sizeof(bases));
    used += width_words + words;
    uint32_t whole[group_entries * words];
    const bool is_short = count - first < group_entries;
    uint32_t* group = is_short ? whole : entries + first * words;
#pragma GCC unroll 8
    for (unsigned place = 0; place < group_entries; place += 1) {
      std::memcpy(group + place * words, bases, sizeof(bases));
    }
    for (unsigned word = words; word-- > 0;) {
      const unsigned width = widths[word];
      if (width > 32 || width > room - used) return false;
      if (width > 0) coders[width - 1].unpack(code + used, group + word, words, bases[word]);
      used += width;
    }
    if (is_short) std::memcpy(entries + first * words, whole, (count - first) * sizeof(bases));
  }
  return true;
}

}  // namespace

ptrdiff_t pack_entries(uint32_t* code, size_t room, const uint32_t* entries, size_t count,
                       unsigned words) {
  CHECK(words == entry_words_short || words == entry_words_long);
  return words == entry_words_short ? pack<entry_words_short>(code, room, entries, count)
                                    : pack<entry_words_long>(code, room, entries, count);
}

bool unpack_entries(const uint32_t* code, size_t room, uint32_t* entries, size_t count,
                    unsigned words) {
  CHECK(words == entry_words_short || words == entry_words_long);
  return words == entry_words_short ? unpack<entry_words_short>(code, room, entries, count)
                                    : unpack<entry_words_long>(code, room, entries, count);
}

}  // namespace pacioli
