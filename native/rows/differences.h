// Groups of rows, stored by their differences: see row-differences.ts and row-bytes.ts in
// src/native/kernels/.
#pragma once

#include <cstddef>
#include <cstdint>

namespace pacioli {

constexpr size_t group_rows = 102;

// All take at most `group_rows` rows, which do not overlap the `room` words of the code.

// Returns the words used, or -1 if they do not fit.
int64_t write_differences(uint32_t* code, size_t room, const uint32_t* rows, size_t count);

// Returns false if the code is no group of so many rows.
bool read_differences(const uint32_t* code, size_t room, uint32_t* rows, size_t count);

// The zeros that end a group in bytes.
constexpr size_t end_bytes = 4;
// The rows that are encoded, their bytes, and the set of each row.
constexpr size_t progress_words = 2 + group_rows;

// Returns the words used. `progress` has at most `count` rows, and leaves `end_bytes` of the room.
size_t write_byte_differences(uint32_t* code, size_t room, const uint32_t* rows, size_t count,
                   uint32_t* progress);

// Returns false if the code is no group of so many rows.
bool read_byte_differences(const uint32_t* code, size_t room, uint32_t* rows, size_t count);

}  // namespace pacioli
