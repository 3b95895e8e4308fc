// Plain accounts and transfers in memory, and their 128-bit numbers.
#pragma once

#include <bit>
#include <cstddef>
#include <cstdint>
#include <cstring>

namespace pacioli {

// Words of an account, of a transfer, and of the balances after a transfer.
constexpr size_t record_words = 32;

static_assert(std::endian::native == std::endian::little, "records are little-endian in memory");

// Word offsets and flags of src/protocol/records.ts.
constexpr size_t debit_pending = 4, debit_posted = 8, credit_pending = 12, credit_posted = 16;
constexpr size_t debit_word = 4, credit_word = 8, amount_word = 12, pending_id_word = 16;
constexpr size_t user_128_word = 20, user_64_word = 24, user_32_word = 26, timeout_word = 27;
constexpr size_t ledger_word = 28, code_flags_word = 29, timestamp_word = 30;
constexpr uint32_t linked_flag = 1, pending_flag = 2, post_flag = 4, void_flag = 8;
// In an account's `code_flags_word`.
constexpr uint32_t closed_bit = 32 << 16;

struct Wide {
  uint64_t low;
  uint64_t high;

  bool operator==(const Wide&) const = default;
  bool above(const Wide& other) const {
    return high != other.high ? high > other.high : low > other.low;
  }
};

inline Wide operator+(const Wide& a, const Wide& b) {
  const uint64_t low = a.low + b.low;
  return {low, a.high + b.high + (low < a.low ? 1 : 0)};
}

inline Wide operator-(const Wide& a, const Wide& b) {
  return {a.low - b.low, a.high - b.high - (a.low < b.low ? 1 : 0)};
}

constexpr Wide zero{0, 0}, wide_max{UINT64_MAX, UINT64_MAX};

inline Wide load(const uint32_t* words) {
  Wide value;
  std::memcpy(&value, words, sizeof(value));
  return value;
}

inline void store(uint32_t* words, const Wide& value) { std::memcpy(words, &value, sizeof(value)); }

inline uint64_t load_64(const uint32_t* words) { return words[0] | uint64_t{words[1]} << 32; }

inline void add(uint32_t* balance, const Wide& amount) { store(balance, load(balance) + amount); }
inline void subtract(uint32_t* balance, const Wide& amount) { store(balance, load(balance) - amount); }

// Copies through the stack, because nothing proves that the caller's arrays are apart.
template <size_t words>
void copy(uint32_t* target, const uint32_t* source) {
  uint32_t held[words];
  std::memcpy(held, source, sizeof(held));
  std::memcpy(target, held, sizeof(held));
}

// A timestamp has 63 bits and the product 62, so the sum does not wrap.
inline uint64_t expiry_of(uint64_t timestamp, uint32_t timeout_s) {
  return timestamp + uint64_t{timeout_s} * 1'000'000'000;
}

[[gnu::always_inline]] inline void prefetch_record(const uint32_t* record) {
  __builtin_prefetch(record);
  __builtin_prefetch(record + record_words / 2);
}

}  // namespace pacioli
