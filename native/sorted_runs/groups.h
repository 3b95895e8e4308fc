// Entries in groups of 32, as differences from each group's lowest words. The encoding is described in
// src/native/kernels/sorted-runs/entry-groups.ts.
#pragma once

#include <cstddef>
#include <cstdint>

namespace pacioli {

// Encodes `count` entries of `words` (4 or 6) words. Returns the words used, or −1 if `room` words are too few.
ptrdiff_t pack_entries(uint32_t* code, size_t room, const uint32_t* entries, size_t count,
                       unsigned words);

// Decodes `count` entries. Returns false if the `room` words at `code` do not begin with their groups.
bool unpack_entries(const uint32_t* code, size_t room, uint32_t* entries, size_t count,
                    unsigned words);

}  // namespace pacioli
