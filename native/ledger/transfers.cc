#include "transfers.h"

#include <algorithm>
#include <bit>
#include <cstring>

#include "../check.h"

namespace pacioli {
namespace {

static_assert(std::endian::native == std::endian::little, "records are little-endian in memory");

// Word offsets and flags of src/protocol/records.ts.
constexpr size_t debit_pending = 4, debit_posted = 8, credit_pending = 12, credit_posted = 16;
constexpr size_t amount_word = 12, pending_id_word = 16, timeout_word = 27;
constexpr size_t ledger_word = 28, code_flags_word = 29, timestamp_word = 30;
constexpr uint32_t debit_limit = 2 << 16, credit_limit = 4 << 16, closed = 32 << 16;
constexpr uint32_t pending_flag = 2, post_flag = 4, void_flag = 8;
constexpr uint32_t resolve_flags = post_flag | void_flag;
constexpr uint32_t status_created = 0xffff'ffff;
// Three numbers whose top words are below 2^29 can be added without overflow.
constexpr unsigned top_word_safe_shift = 29;
// Larger references stand for rows that are kept elsewhere (src/ledger/indexes/id-table.ts).
constexpr int32_t narrow_max = 1 << 30;

// Events between a prefetch and its use.
constexpr size_t ahead = 16;

struct Wide {
  uint64_t low;
  uint64_t high;

  bool operator==(const Wide&) const = default;
  bool above(const Wide& other) const {
    return high != other.high ? high > other.high : low > other.low;
  }
};

Wide operator+(const Wide& a, const Wide& b) {
  const uint64_t low = a.low + b.low;
  return {low, a.high + b.high + (low < a.low ? 1 : 0)};
}

Wide load(const uint32_t* words) {
  Wide value;
  std::memcpy(&value, words, sizeof(value));
  return value;
}

void store(uint32_t* words, const Wide& value) { std::memcpy(words, &value, sizeof(value)); }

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

Probe probe_of(const Slots& slots, uint32_t hash) {
  const size_t place = hash >> slots.shift;
  if (place >= slots.moved) return {slots.home, slots.home_length, 2 * place};
  return {slots.next, slots.next_length, 2 * size_t{hash >> (slots.shift - 1)}};
}

// GCC removes the calls of a function that does nothing but prefetch, unless it is inlined first.
[[gnu::always_inline]] inline void prefetch_slot(const Slots& slots, uint32_t hash) {
  const Probe probe = probe_of(slots, hash);
  if (probe.at < probe.length) __builtin_prefetch(probe.table + probe.at);
}

// The first slot that is empty or has this hash. Null at the table's last slot, which must stay empty.
inline int32_t* find_slot(const Slots& slots, uint32_t hash) {
  const Probe probe = probe_of(slots, hash);
  for (size_t at = probe.at; at + 4 <= probe.length; at += 2) {
    int32_t* slot = probe.table + at;
    if (slot[1] == 0 || static_cast<uint32_t>(slot[0]) == hash) return slot;
  }
  return nullptr;
}

bool lacks(const Slots& slots, uint32_t hash) {
  const int32_t* slot = find_slot(slots, hash);
  return slot != nullptr && slot[1] == 0;
}

uint32_t flags_of(const uint32_t* record) { return record[code_flags_word] >> 16; }

// A timestamp has 63 bits and the product 62, so the sum does not wrap.
uint64_t expiry_of(uint64_t timestamp, uint32_t timeout_s) {
  return timestamp + uint64_t{timeout_s} * 1'000'000'000;
}

// The checks that depend only on the event.
bool is_plain(const uint32_t* event, uint64_t timestamp) {
  const Wide id = load(event);
  const uint32_t timeout_s = event[timeout_word];
  const bool flags_allow = flags_of(event) == pending_flag
                               ? expiry_of(timestamp, timeout_s) <= INT64_MAX
                               : (flags_of(event) | timeout_s) == 0;
  return flags_allow && (event[code_flags_word] & 0xffff) != 0 &&
         (event[timestamp_word] | event[timestamp_word + 1]) == 0 &&
         load(event + pending_id_word) == Wide{0, 0} && id != Wide{0, 0} &&
         id != Wide{UINT64_MAX, UINT64_MAX};
}

// The checks that depend on its accounts.
bool accounts_allow(const uint32_t* event, const uint32_t* debit, const uint32_t* credit) {
  if (debit == nullptr || credit == nullptr || debit == credit) return false;
  if (debit[ledger_word] != event[ledger_word] || credit[ledger_word] != event[ledger_word]) {
    return false;
  }
  if (((debit[code_flags_word] | credit[code_flags_word]) & closed) != 0) return false;
  const uint32_t tops = event[amount_word + 3] | debit[debit_pending + 3] |
                        debit[debit_posted + 3] | credit[credit_pending + 3] |
                        credit[credit_posted + 3];
  if (tops >> top_word_safe_shift != 0) return false;
  const Wide amount = load(event + amount_word);
  if ((debit[code_flags_word] & debit_limit) != 0) {
    const Wide debits = load(debit + debit_pending) + load(debit + debit_posted) + amount;
    if (debits.above(load(debit + credit_posted))) return false;
  }
  if ((credit[code_flags_word] & credit_limit) != 0) {
    const Wide credits = load(credit + credit_pending) + load(credit + credit_posted) + amount;
    if (credits.above(load(credit + debit_posted))) return false;
  }
  return true;
}

// Copies through the stack, because nothing proves that the caller's arrays are apart.
template <size_t words>
void copy(uint32_t* target, const uint32_t* source) {
  uint32_t held[words];
  std::memcpy(held, source, sizeof(held));
  std::memcpy(target, held, sizeof(held));
}

}  // namespace

uint32_t probe_ids(const uint32_t* events, size_t count, uint32_t seed, const Slots& active,
                   const Slots& sealed, int32_t* hashes, uint8_t* marks) {
  uint32_t all_flags = 0;
  for (size_t index = 0; index < count + ahead; index += 1) {
    if (index < count) {
      const uint32_t hash = hash_id(events + index * record_words, seed);
      hashes[index] = static_cast<int32_t>(hash);
      prefetch_slot(active, hash);
      prefetch_slot(sealed, hash);
      __builtin_prefetch(events + index * record_words + code_flags_word);
      __builtin_prefetch(events + std::min(index + ahead, count - 1) * record_words);
    }
    if (index < ahead) continue;
    const size_t event = index - ahead;
    const auto hash = static_cast<uint32_t>(hashes[event]);
    const uint32_t flags = events[event * record_words + code_flags_word] >> 16;
    all_flags |= flags;
    marks[event] = (flags & resolve_flags) == 0 && lacks(active, hash) && lacks(sealed, hash) ? 0 : 1;
  }
  return all_flags;
}

void guess_accounts(const uint32_t* ids, size_t count, uint32_t seed, const Slots& slots,
                    double* rows) {
  CHECK(count <= block_events_max);
  uint32_t hashes[block_events_max];
  for (size_t index = 0; index < count; index += 1) {
    hashes[index] = hash_id(ids + index * record_words, seed);
    prefetch_slot(slots, hashes[index]);
  }
  for (size_t index = 0; index < count; index += 1) {
    const int32_t* slot = find_slot(slots, hashes[index]);
    const bool sure = slot != nullptr && slot[1] >= 0 && slot[1] <= narrow_max;
    // An empty slot gives `no_account`.
    rows[index] = sure ? slot[1] - 1 : unsure_account;
  }
}

void confirm_accounts(const uint32_t* ids, size_t count, uint32_t* const* accounts, double* rows,
                      uint32_t* ledgers) {
  for (size_t index = 0; index < count; index += 1) {
    if (accounts[index] == nullptr) continue;
    __builtin_prefetch(accounts[index]);
    __builtin_prefetch(accounts[index] + ledger_word);
  }
  for (size_t index = 0; index < count; index += 1) {
    const uint32_t* account = accounts[index];
    ledgers[index] = 0;
    if (account == nullptr) continue;
    if (load(account) == load(ids + index * record_words)) ledgers[index] = account[ledger_word];
    else rows[index] = unsure_account;
  }
}

size_t create_plain(const PlainRun& run) {
  for (size_t index = 0; index < std::min(ahead, run.count); index += 1) {
    prefetch_slot(run.slots, static_cast<uint32_t>(run.hashes[index]));
  }
  for (size_t index = 0; index < run.count; index += 1) {
    const size_t later = std::min(index + ahead, run.count - 1);
    prefetch_slot(run.slots, static_cast<uint32_t>(run.hashes[later]));
    const uint32_t* event = run.events + index * record_words;
    uint32_t* debit = run.debits[index];
    uint32_t* credit = run.credits[index];
    const uint64_t timestamp = run.first_timestamp + index;
    if (run.references[2 * index] != 0 || !is_plain(event, timestamp)) return index;
    if (!accounts_allow(event, debit, credit)) return index;
    // A slot with this hash may hold the same id, from earlier in the request.
    int32_t* slot = find_slot(run.slots, static_cast<uint32_t>(run.hashes[index]));
    if (slot == nullptr || slot[1] != 0) return index;

    slot[0] = run.hashes[index];
    slot[1] = run.first_reference + static_cast<int32_t>(index);
    copy<transfer_id_words>(run.ids + index * transfer_id_words, event);
    const Wide amount = load(event + amount_word);
    const bool holds = flags_of(event) == pending_flag;
    uint32_t* debits = debit + (holds ? debit_pending : debit_posted);
    uint32_t* credits = credit + (holds ? credit_pending : credit_posted);
    store(debits, load(debits) + amount);
    store(credits, load(credits) + amount);
    uint32_t* balances = run.balances + index * record_words;
    copy<record_words / 2>(balances, debit + debit_pending);
    copy<record_words / 2>(balances + record_words / 2, credit + debit_pending);
    uint32_t* transfer = run.transfers + index * record_words;
    copy<record_words>(transfer, event);
    std::memcpy(transfer + timestamp_word, &timestamp, sizeof(timestamp));
    store(run.results + index * result_words, {timestamp, status_created});
  }
  return run.count;
}

}  // namespace pacioli
