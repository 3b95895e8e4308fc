#include "differences.h"

#include <algorithm>
#include <bit>
#include <cstring>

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

uint32_t differing_words(const uint32_t* row, const uint32_t* other) {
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

}  // namespace

int64_t write_differences(uint32_t* code, size_t room, const uint32_t* rows, size_t count) {
  if (room < distance_words) return -1;
  std::fill_n(code, distance_words, 0);
  size_t used = distance_words;
  for (size_t index = 0; index < count; index += 1) {
    const uint32_t* row = rows + index * row_words;
    // The differences, and below them the distance, so that the lowest of equals wins.
    uint32_t best = count_differing(row, zeros) << 4;
    for (uint32_t distance = 1; distance <= std::min(index, distance_max); distance += 1) {
      best = std::min(best, count_differing(row, row - distance * row_words) << 4 | distance);
    }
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

}  // namespace pacioli
