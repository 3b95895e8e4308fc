#include "differences.h"

#include <algorithm>
#include <array>
#include <bit>
#include <cstring>
#include <utility>

#include "pack.h"

namespace pacioli {
namespace {

constexpr size_t row_words = packed_row_words;
constexpr size_t distance_max = 8;
constexpr size_t distance_words = (group_rows + 7) / 8;
constexpr uint32_t zeros[row_words] = {};

// Four words, which every supported processor compares at once. A comparison gives -1 for each equal word.
using Lanes = int32_t __attribute__((vector_size(16)));
constexpr size_t row_lanes = row_words / 4;

Lanes equal_lanes(const uint32_t* row, const uint32_t* other, size_t lanes) {
  Lanes ours;
  Lanes theirs;
  std::memcpy(&ours, row + 4 * lanes, sizeof(Lanes));
  std::memcpy(&theirs, other + 4 * lanes, sizeof(Lanes));
  return ours == theirs;
}

[[gnu::always_inline]] inline uint32_t count_differing(const uint32_t* row, const uint32_t* other) {
  Lanes equal = {};
#pragma GCC unroll 8
  for (size_t lanes = 0; lanes < row_lanes; lanes += 1) equal += equal_lanes(row, other, lanes);
  return static_cast<uint32_t>(int32_t{row_words} + equal[0] + equal[1] + equal[2] + equal[3]);
}

[[gnu::always_inline]] inline uint32_t differing_words(const uint32_t* row, const uint32_t* other) {
  Lanes equal = {};
#pragma GCC unroll 8
  for (size_t lanes = 0; lanes < row_lanes; lanes += 1) {
    const auto bit = static_cast<int32_t>(uint32_t{1} << (4 * lanes));
    equal |= equal_lanes(row, other, lanes) & bit;
  }
  const auto set = [&](int lane) { return static_cast<uint32_t>(equal[lane]) << lane; };
  return ~(set(0) | set(1) | set(2) | set(3));
}

const uint32_t* row_before(const uint32_t* row, size_t distance) {
  return distance == 0 ? zeros : row - distance * row_words;
}

// The number of differing words, and below it the distance, so that the lowest of equals wins.
[[gnu::always_inline]] inline uint32_t nearest_row(const uint32_t* row, size_t index) {
  uint32_t best = count_differing(row, zeros) << 4;
  for (uint32_t distance = 1; distance <= std::min(index, distance_max); distance += 1) {
    best = std::min(best, count_differing(row, row - distance * row_words) << 4 | distance);
  }
  return best;
}

constexpr uint32_t like_previous = 0;
constexpr uint32_t like_first = 5;
constexpr uint32_t whole_word = 8;
constexpr size_t spare_words = (1 + 4 + row_words / 2 + 4 * row_words + end_bytes + 3) / 4;

// Of a signed number. Zero has one.
uint32_t bytes_of(uint32_t number) {
  return static_cast<uint32_t>(39 - std::countl_zero((number ^ number << 1) | 1)) / 8;
}

// Not every supported processor has an instruction for this, and a call would cost more.
uint32_t bit_count(uint32_t set) {
  set -= set >> 1 & 0x55555555;
  set = (set & 0x33333333) + (set >> 2 & 0x33333333);
  return ((set + (set >> 4)) & 0x0f0f0f0f) * 0x01010101 >> 24;
}

// What a kind with a number does, as masks, because text makes their lengths unpredictable.
struct alignas(32) Effect {
  uint32_t bytes, number, sign, base, unknown;
};

constexpr auto effects = [] {
  std::array<Effect, 16> all{};
  for (uint32_t kind = 0; kind < all.size(); kind += 1) {
    Effect& effect = all[kind];
    const uint32_t bytes = kind & 7;
    if (bytes > (kind < whole_word ? 4 : 3)) {
      effect.unknown = 1;
    } else {
      effect.bytes = bytes;
      effect.number = static_cast<uint32_t>((uint64_t{1} << 8 * bytes) - 1);
      effect.sign = effect.number ^ effect.number >> 1;
      effect.base = kind < whole_word ? 0 : ~0u;
    }
  }
  return all;
}();

}  // namespace

int64_t write_differences(uint32_t* code, size_t room, const uint32_t* rows, size_t count) {
  if (room < distance_words) return -1;
  std::fill_n(code, distance_words, 0);
  size_t used = distance_words;
  for (size_t index = 0; index < count; index += 1) {
    const uint32_t* row = rows + index * row_words;
    const uint32_t best = nearest_row(row, index);
    if (used + 1 + (best >> 4) > room) return -1;
    code[index / 8] |= (best & 15) << (4 * (index % 8));
    uint32_t set = differing_words(row, row_before(row, best & 15));
    code[used++] = set;
    for (; set != 0; set &= set - 1) code[used++] = row[std::countr_zero(set)];
  }
  return static_cast<int64_t>(used);
}

bool read_differences(const uint32_t* code, size_t room, uint32_t* rows, size_t count) {
  size_t next = distance_words;
  for (size_t index = 0; index < count; index += 1) {
    if (next >= room) return false;
    const size_t distance = code[index / 8] >> (4 * (index % 8)) & 15;
    uint32_t set = code[next++];
    if (distance > index || next + static_cast<size_t>(std::popcount(set)) > room) return false;
    uint32_t* row = rows + index * row_words;
    std::memcpy(row, row_before(row, distance), sizeof(zeros));
    for (; set != 0; set &= set - 1) row[std::countr_zero(set)] = code[next++];
  }
  return true;
}

size_t write_byte_differences(uint32_t* target, size_t room, const uint32_t* rows, size_t count,
                   uint32_t* progress) {
  auto* code = reinterpret_cast<uint8_t*>(target);
  uint32_t* sets = progress + 2;
  size_t index = progress[0];
  size_t next = progress[1];
  for (; index < count && next + 4 * spare_words <= 4 * room; index += 1) {
    const uint32_t* row = rows + index * row_words;
    const uint32_t best = nearest_row(row, index);
    const uint32_t distance = best & 15;
    const uint32_t* base = row_before(row, distance);
    uint32_t set = differing_words(row, base);
    const uint32_t changes = distance == 0 ? set : set ^ sets[index - distance];
    sets[index] = set;
    uint32_t head = distance;
    const size_t head_at = next++;
#pragma GCC unroll 4
    for (uint32_t byte = 0; byte < 4; byte += 1) {
      const uint32_t present = (changes >> 8 * byte & 255) != 0;
      code[next] = static_cast<uint8_t>(set >> 8 * byte);
      head |= present << (4 + byte);
      next += present;
    }
    code[head_at] = static_cast<uint8_t>(head);
    uint8_t* kinds = code + next;
    next += ((best >> 4) + 1) / 2;
    uint32_t first = 0;
    uint32_t previous = 0;
    const auto write_word = [&] {
      const int at = std::countr_zero(set);
      set &= set - 1;
      const uint32_t word = row[at];
      const uint32_t difference = word - base[at];
      const uint32_t before = std::exchange(previous, difference);
      if (difference == before) return like_previous;
      if (difference == first) return like_first;
      const uint32_t added = bytes_of(difference);
      const uint32_t whole = bytes_of(word) - (word == 0);
      const uint32_t number = whole < added ? word : difference;
      std::memcpy(code + next, &number, sizeof(number));
      next += std::min(whole, added);
      return whole < added ? whole_word + whole : added;
    };
    while (set != 0) {
      uint32_t pair = write_word();
      // No difference is zero, so this holds only for the first.
      if (first == 0) first = previous;
      if (set != 0) pair |= write_word() << 4;
      *kinds++ = static_cast<uint8_t>(pair);
    }
  }
  progress[0] = static_cast<uint32_t>(index);
  progress[1] = static_cast<uint32_t>(next);
  const size_t words = (next + end_bytes + 3) / 4;
  std::fill(code + next, code + 4 * words, 0);
  return words;
}

bool read_byte_differences(const uint32_t* source, size_t room, uint32_t* rows, size_t count) {
  if (room == 0) return count == 0;
  const auto* code = reinterpret_cast<const uint8_t*>(source);
  const size_t last = 4 * room - end_bytes;
  uint32_t sets[group_rows];
  uint32_t unknown = 0;
  size_t next = 0;
  for (size_t index = 0; index < count; index += 1) {
    if (next >= last) return false;
    const uint32_t head = code[next++];
    const size_t distance = head & 15;
    if (distance > index) return false;
    uint32_t set = distance == 0 ? 0 : sets[index - distance];
    for (uint32_t present = head >> 4; present != 0; present &= present - 1) {
      const int shift = 8 * std::countr_zero(present);
      set = (set & ~(255u << shift)) | uint32_t{code[next++]} << shift;
    }
    sets[index] = set;
    uint32_t* row = rows + index * row_words;
    const uint32_t* base = row_before(row, distance);
    std::memcpy(row, base, sizeof(zeros));
    const uint8_t* kinds = code + next;
    next += (bit_count(set) + 1) / 2;
    uint32_t first = 0;
    uint32_t previous = 0;
    const auto read_word = [&](uint32_t kind) {
      const int at = std::countr_zero(set);
      set &= set - 1;
      if (kind == like_first) {
        previous = first;
      } else if (kind != like_previous) {
        const Effect& effect = effects[kind];
        uint32_t number;
        std::memcpy(&number, code + std::min(next, last), sizeof(number));
        next += effect.bytes;
        unknown |= effect.unknown;
        number = ((number & effect.number) ^ effect.sign) - effect.sign;
        previous = number - (base[at] & effect.base);
      }
      row[at] = base[at] + previous;
    };
    if (next > last) return false;
    if (set == 0) continue;
    read_word(*kinds & 15);
    first = previous;
    while (set != 0) {
      read_word(*kinds++ >> 4);
      if (set != 0) read_word(*kinds & 15);
    }
  }
  return unknown == 0 && next <= last;
}

}  // namespace pacioli
