// Probes the ledger's hash tables. Their content is not trusted: every probe is checked against the table's length.
#pragma once

#include <bit>
#include <cstddef>
#include <cstdint>

#if defined(__SSE2__)
#include <emmintrin.h>
#endif

namespace pacioli {

// The slots of a hash table (src/ledger/indexes/hash-slots.ts): pairs of hash and reference.
struct Slots {
  int32_t* home;
  size_t home_length;
  int32_t* next;
  size_t next_length;
  // From 1 to 31.
  unsigned shift;
  // Keys with a lower home are in `next`.
  size_t moved;
};

// Larger references stand for rows that are kept elsewhere (src/ledger/indexes/id-table.ts).
constexpr int32_t narrow_max = 1 << 30;
// Words of the four slots that most probes end in.
constexpr size_t group_words = 8;

// `hashId` of src/ledger/indexes/id-table.ts.
inline uint32_t hash_id(const uint32_t* id, uint32_t seed) {
  uint32_t mixed = (id[0] ^ seed) * 0x85eb'ca6bU;
  mixed = ((mixed ^ (mixed >> 15)) + id[1]) * 0xc2b2'ae35U;
  mixed = ((mixed ^ (mixed >> 13)) + id[2]) * 0x27d4'eb2fU;
  mixed = ((mixed ^ (mixed >> 15)) + id[3]) * 0x1656'67b1U;
  mixed ^= mixed >> 16;
  mixed *= 0x85eb'ca6bU;
  return mixed ^ (mixed >> 13);
}

// Where the probe for a hash begins.
struct Probe {
  int32_t* table;
  size_t length;
  size_t at;
};

inline Probe probe_of(const Slots& slots, uint32_t hash) {
  const size_t place = hash >> slots.shift;
  if (place >= slots.moved) return {slots.home, slots.home_length, 2 * place};
  return {slots.next, slots.next_length, 2 * size_t{hash >> (slots.shift - 1)}};
}

// GCC removes the calls of a function that does nothing but prefetch, unless it is inlined first.
[[gnu::always_inline]] inline void prefetch_slot(const Slots& slots, uint32_t hash) {
  const Probe probe = probe_of(slots, hash);
  if (probe.at + group_words > probe.length) return;
  // The group may lie in two cache lines.
  __builtin_prefetch(probe.table + probe.at);
  __builtin_prefetch(probe.table + probe.at + group_words - 1);
}

// The first slot that is empty or has this hash. Null at the table's last slot, which must stay empty.
[[gnu::always_inline]] inline int32_t* find_slot(const Slots& slots, uint32_t hash) {
  const Probe probe = probe_of(slots, hash);
  size_t at = probe.at;
#if defined(__SSE2__)
  // Tests a group at once, because the processor cannot predict at which slot a probe ends.
  const __m128i key = _mm_set1_epi64x(hash);
  const auto equal_words = [key](const int32_t* words) {
    const __m128i two_slots = _mm_loadu_si128(reinterpret_cast<const __m128i*>(words));
    return static_cast<unsigned>(_mm_movemask_ps(_mm_castsi128_ps(_mm_cmpeq_epi32(two_slots, key))));
  };
  for (; at + group_words + 2 <= probe.length; at += group_words) {
    int32_t* group = probe.table + at;
    const unsigned ends = equal_words(group) | equal_words(group + 4) << 4;
    if (ends != 0) return group + (std::countr_zero(ends) & ~1);
  }
#endif
  for (; at + 4 <= probe.length; at += 2) {
    int32_t* slot = probe.table + at;
    if (slot[1] == 0 || static_cast<uint32_t>(slot[0]) == hash) return slot;
  }
  return nullptr;
}

}  // namespace pacioli
