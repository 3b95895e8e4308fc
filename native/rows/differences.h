// Groups of rows, stored by their differences: see src/native/kernels/row-differences.ts.
#pragma once

#include <cstddef>
#include <cstdint>

namespace pacioli {

constexpr size_t group_rows = 102;

// Both take at most `group_rows` rows, which do not overlap the `room` words of the code.

// Returns the words used, or -1 if they do not fit.
int64_t write_differences(uint32_t* code, size_t room, const uint32_t* rows, size_t count);

// Returns false if the code is no group of so many rows.
bool read_differences(const uint32_t* code, size_t room, uint32_t* rows, size_t count);

}  // namespace pacioli
