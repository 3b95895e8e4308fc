#include "transfers.h"

#include <algorithm>
#include <bit>
#include <cstring>

#if defined(__SSE2__)
#include <emmintrin.h>
#endif

#include "../check.h"

namespace pacioli {
namespace {

static_assert(std::endian::native == std::endian::little, "records are little-endian in memory");

// Word offsets and flags of src/protocol/records.ts.
constexpr size_t debit_pending = 4, debit_posted = 8, credit_pending = 12, credit_posted = 16;
constexpr size_t debit_word = 4, credit_word = 8, amount_word = 12, pending_id_word = 16;
constexpr size_t user_128_word = 20, user_64_word = 24, user_32_word = 26, timeout_word = 27;
constexpr size_t ledger_word = 28, code_flags_word = 29, timestamp_word = 30;
constexpr uint32_t debit_limit = 2 << 16, credit_limit = 4 << 16, closed = 32 << 16;
constexpr uint32_t linked_flag = 1, pending_flag = 2, post_flag = 4, void_flag = 8;
constexpr uint32_t resolve_flags = post_flag | void_flag;
constexpr uint32_t closing_flags = 64 | 128;
constexpr uint8_t status_pending = 1, status_posted = 2, status_voided = 3;
constexpr uint32_t status_created = 0xffff'ffff;
// Three numbers whose top words are below 2^29 can be added without overflow.
constexpr unsigned top_word_safe_shift = 29;
// Larger references stand for rows that are kept elsewhere (src/ledger/indexes/id-table.ts).
constexpr int32_t narrow_max = 1 << 30;

// Events between a prefetch and its use.
constexpr size_t ahead = 16;
// The same for accounts and new rows, which are four lines each.
constexpr size_t rows_ahead = 6;
// Words of the four slots that most probes end in.
constexpr size_t group_words = 8;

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

Wide operator-(const Wide& a, const Wide& b) {
  return {a.low - b.low, a.high - b.high - (a.low < b.low ? 1 : 0)};
}

constexpr Wide zero{0, 0}, wide_max{UINT64_MAX, UINT64_MAX};

Wide load(const uint32_t* words) {
  Wide value;
  std::memcpy(&value, words, sizeof(value));
  return value;
}

void store(uint32_t* words, const Wide& value) { std::memcpy(words, &value, sizeof(value)); }

uint64_t load_64(const uint32_t* words) { return words[0] | uint64_t{words[1]} << 32; }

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
  if (probe.at + group_words > probe.length) return;
  // The group may lie in two cache lines.
  __builtin_prefetch(probe.table + probe.at);
  __builtin_prefetch(probe.table + probe.at + group_words - 1);
}

[[gnu::always_inline]] inline void prefetch_record(const uint32_t* record) {
  __builtin_prefetch(record);
  __builtin_prefetch(record + record_words / 2);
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

[[gnu::always_inline]] inline bool lacks(const Slots& slots, uint32_t hash) {
  const int32_t* slot = find_slot(slots, hash);
  return slot != nullptr && slot[1] == 0;
}

uint32_t flags_of(const uint32_t* record) { return record[code_flags_word] >> 16; }
// What a transfer does, in a chain or not.
uint32_t kind_of(const uint32_t* record) { return flags_of(record) & ~linked_flag; }
uint32_t code_of(const uint32_t* record) { return record[code_flags_word] & 0xffff; }
bool resolves(const uint32_t* event) { return (flags_of(event) & resolve_flags) != 0; }

// The hint for a pending id with this hash.
int32_t hint_for(const Slots& active, const Slots& sealed, uint32_t hash) {
  const int32_t* slot = find_slot(active, hash);
  const bool in_sealed = slot != nullptr && slot[1] == 0;
  if (in_sealed) slot = find_slot(sealed, hash);
  if (slot == nullptr || slot[1] <= 0 || slot[1] >= narrow_max) return no_hint;
  return 2 * slot[1] + (in_sealed ? 1 : 0);
}

// The id of account number `index` of a search.
const uint32_t* account_id(const AccountSearch& search, size_t index) {
  const uint32_t* hold = search.holds[index / 2];
  const uint32_t* record = hold != nullptr ? hold : search.events + index / 2 * record_words;
  return record + (index % 2 == 0 ? debit_word : credit_word);
}

// Copies through the stack, because nothing proves that the caller's arrays are apart.
template <size_t words>
void copy(uint32_t* target, const uint32_t* source) {
  uint32_t held[words];
  std::memcpy(held, source, sizeof(held));
  std::memcpy(target, held, sizeof(held));
}

// One event of a run.
struct Step {
  const uint32_t* event;
  uint64_t timestamp;
  uint32_t* debit;
  uint32_t* credit;
  uint32_t* row;
};

// A timestamp has 63 bits and the product 62, so the sum does not wrap.
uint64_t expiry_of(uint64_t timestamp, uint32_t timeout_s) {
  return timestamp + uint64_t{timeout_s} * 1'000'000'000;
}

// The checks that all plain transfers share.
bool is_sound(const Step& step) {
  const auto& [event, timestamp, debit, credit, row] = step;
  const Wide id = load(event);
  if (id == zero || id == wide_max || load_64(event + timestamp_word) != 0) return false;
  if (debit == nullptr || credit == nullptr || debit == credit) return false;
  if (((debit[code_flags_word] | credit[code_flags_word]) & closed) != 0) return false;
  const uint32_t tops = debit[debit_pending + 3] | debit[debit_posted + 3] |
                        credit[credit_pending + 3] | credit[credit_posted + 3];
  return tops >> top_word_safe_shift == 0;
}

bool within_limits(const Step& step, const Wide& amount) {
  const uint32_t *debit = step.debit, *credit = step.credit;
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

void add(uint32_t* balance, const Wide& amount) { store(balance, load(balance) + amount); }
void subtract(uint32_t* balance, const Wide& amount) { store(balance, load(balance) - amount); }

// Executes a transfer without flags or a pending transfer, up to its row. If it returns false, it has changed nothing.
bool create_ordinary(const Step& step) {
  const auto& [event, timestamp, debit, credit, row] = step;
  const uint32_t timeout_s = event[timeout_word];
  const bool holds = kind_of(event) == pending_flag;
  if (holds ? expiry_of(timestamp, timeout_s) > INT64_MAX : (kind_of(event) | timeout_s) != 0) {
    return false;
  }
  if (code_of(event) == 0 || load(event + pending_id_word) != zero) return false;
  if (debit[ledger_word] != event[ledger_word] || credit[ledger_word] != event[ledger_word]) {
    return false;
  }
  const Wide amount = load(event + amount_word);
  if (event[amount_word + 3] >> top_word_safe_shift != 0 || !within_limits(step, amount)) {
    return false;
  }

  add(debit + (holds ? debit_pending : debit_posted), amount);
  add(credit + (holds ? credit_pending : credit_posted), amount);
  copy<record_words>(row, event);
  return true;
}

template <typename Field>
bool is_zero_or(const Field& given, const Field& held) {
  return given == Field{} || given == held;
}

// The fields that a post or void may repeat must be the pending transfer's.
bool matches(const uint32_t* event, const uint32_t* hold) {
  return load(event + pending_id_word) == load(hold) &&
         is_zero_or(load(event + debit_word), load(hold + debit_word)) &&
         is_zero_or(load(event + credit_word), load(hold + credit_word)) &&
         is_zero_or(event[ledger_word], hold[ledger_word]) &&
         is_zero_or(code_of(event), code_of(hold));
}

// Completes the row of a post or void with the fields of its pending transfer.
void inherit(uint32_t* row, const uint32_t* hold) {
  copy<2 * transfer_id_words>(row + debit_word, hold + debit_word);
  if (load(row + user_128_word) == zero) copy<4>(row + user_128_word, hold + user_128_word);
  if (load_64(row + user_64_word) == 0) copy<2>(row + user_64_word, hold + user_64_word);
  if (row[user_32_word] == 0) row[user_32_word] = hold[user_32_word];
  row[ledger_word] = hold[ledger_word];
  row[code_flags_word] |= code_of(hold);
}

// As `create_ordinary`, for a post or void. It cannot exceed a limit, because the pending amount counted already.
bool resolve(const Step& step, const uint32_t* hold, uint8_t* status) {
  const auto& [event, timestamp, debit, credit, row] = step;
  const bool voids = kind_of(event) == void_flag;
  if ((!voids && kind_of(event) != post_flag) || event[timeout_word] != 0) return false;
  if (hold == nullptr || status == nullptr || *status != status_pending) return false;
  if ((flags_of(hold) & (pending_flag | closing_flags)) != pending_flag) return false;
  if (!matches(event, hold)) return false;
  const uint32_t timeout_s = hold[timeout_word];
  if (timeout_s != 0 && expiry_of(load_64(hold + timestamp_word), timeout_s) <= timestamp) {
    return false;
  }
  const Wide held = load(hold + amount_word);
  const Wide given = load(event + amount_word);
  const Wide amount = given == (voids ? zero : wide_max) ? held : given;
  if (voids ? amount != held : amount.above(held)) return false;
  // The books would be damaged. The twin's assertion then stops the replica.
  const Wide debits = load(debit + debit_pending), credits = load(credit + credit_pending);
  if (held.above(debits) || held.above(credits)) return false;

  *status = voids ? status_voided : status_posted;
  store(debit + debit_pending, debits - held);
  store(credit + credit_pending, credits - held);
  if (!voids) {
    add(debit + debit_posted, amount);
    add(credit + credit_posted, amount);
  }
  copy<record_words>(row, event);
  store(row + amount_word, amount);
  inherit(row, hold);
  return true;
}

// What a created event has changed, beyond memory that the caller ignores unless the event counts.
struct Change {
  int32_t* slot;
  // Its kind. The event is not read again, because nothing proves that the caller's arrays are apart.
  uint32_t kind;
};

// Takes back the newest event that is still in effect. No sum has overflowed, so its row says all that is needed.
void undo(const PlainRun& run, size_t index, const Change& change) {
  uint32_t *debit = run.accounts[2 * index], *credit = run.accounts[2 * index + 1];
  const Wide amount = load(run.transfers + index * record_words + amount_word);
  if (change.kind != void_flag) {
    const bool holds = change.kind == pending_flag;
    subtract(debit + (holds ? debit_pending : debit_posted), amount);
    subtract(credit + (holds ? credit_pending : credit_posted), amount);
  }
  if ((change.kind & resolve_flags) != 0) {
    const Wide held = load(run.holds[index] + amount_word);
    add(debit + debit_pending, held);
    add(credit + credit_pending, held);
    *run.statuses[index] = status_pending;
  }
  // No other key was placed past the newest one.
  change.slot[0] = 0;
  change.slot[1] = 0;
}

}  // namespace

uint32_t probe_ids(const uint32_t* events, size_t count, uint32_t seed, const Slots& active,
                   const Slots& sealed, int32_t* hashes, int32_t* hints) {
  uint32_t all_flags = 0;
  for (size_t index = 0; index < count + ahead; index += 1) {
    if (index < count) {
      const uint32_t* event = events + index * record_words;
      const uint32_t hash = hash_id(event, seed);
      hashes[index] = static_cast<int32_t>(hash);
      prefetch_slot(active, hash);
      prefetch_slot(sealed, hash);
      if (resolves(event)) prefetch_slot(active, hash_id(event + pending_id_word, seed));
      prefetch_record(events + std::min(index + ahead, count - 1) * record_words);
    }
    if (index < ahead) continue;
    const size_t earlier = index - ahead;
    const uint32_t* event = events + earlier * record_words;
    const auto hash = static_cast<uint32_t>(hashes[earlier]);
    all_flags |= flags_of(event);
    if (!lacks(active, hash) || !lacks(sealed, hash)) hints[earlier] = no_hint;
    else if (!resolves(event)) hints[earlier] = 0;
    else hints[earlier] = hint_for(active, sealed, hash_id(event + pending_id_word, seed));
  }
  return all_flags;
}

void guess_accounts(const AccountSearch& search) {
  CHECK(search.count <= block_events_max);
  const size_t count = 2 * search.count;
  uint32_t hashes[2 * block_events_max];
  for (size_t index = 0; index < search.count + ahead; index += 1) {
    if (index < search.count) {
      prefetch_record(search.events + index * record_words);
      if (search.holds[index] != nullptr) prefetch_record(search.holds[index]);
    }
    if (index < ahead) continue;
    const size_t debit = 2 * (index - ahead);
    hashes[debit] = hash_id(account_id(search, debit), search.seed);
    hashes[debit + 1] = hash_id(account_id(search, debit + 1), search.seed);
    prefetch_slot(search.slots, hashes[debit]);
    prefetch_slot(search.slots, hashes[debit + 1]);
  }
  for (size_t index = 0; index < count; index += 1) {
    const int32_t* slot = find_slot(search.slots, hashes[index]);
    const bool sure = slot != nullptr && slot[1] >= 0 && slot[1] <= narrow_max;
    // An empty slot gives `no_account`.
    search.rows[index] = sure ? slot[1] - 1 : unsure_account;
  }
}

void confirm_accounts(const AccountSearch& search, uint32_t* const* accounts) {
  const size_t count = 2 * search.count;
  for (size_t index = 0; index < count + 2 * ahead; index += 1) {
    if (index < count && accounts[index] != nullptr) prefetch_record(accounts[index]);
    if (index < 2 * ahead) continue;
    const size_t earlier = index - 2 * ahead;
    const uint32_t* account = accounts[earlier];
    const bool found = account != nullptr && load(account) == load(account_id(search, earlier));
    search.ledgers[earlier] = found ? account[ledger_word] : 0;
    if (account != nullptr && !found) search.rows[earlier] = unsure_account;
  }
}

size_t create_plain(const PlainRun& run) {
  CHECK(run.count <= block_events_max);
  for (size_t index = 0; index < std::min(ahead, run.count); index += 1) {
    prefetch_slot(run.slots, static_cast<uint32_t>(run.hashes[index]));
  }
  Change changes[block_events_max];
  // The events from `kept` up to `index` are those of an open chain.
  size_t kept = 0, index = 0;
  for (; index < run.count; index += 1) {
    const size_t later = std::min(index + ahead, run.count - 1);
    prefetch_slot(run.slots, static_cast<uint32_t>(run.hashes[later]));
    const size_t soon = std::min(index + rows_ahead, run.count - 1);
    if (run.accounts[2 * soon] != nullptr) prefetch_record(run.accounts[2 * soon]);
    if (run.accounts[2 * soon + 1] != nullptr) prefetch_record(run.accounts[2 * soon + 1]);
    prefetch_record(run.transfers + soon * record_words);
    prefetch_record(run.balances + soon * record_words);
    const Step step{run.events + index * record_words, run.first_timestamp + index,
                    run.accounts[2 * index], run.accounts[2 * index + 1],
                    run.transfers + index * record_words};
    if (run.references[2 * index] != 0 || !is_sound(step)) break;
    // A slot with this hash may hold the same id, from earlier in the request.
    int32_t* slot = find_slot(run.slots, static_cast<uint32_t>(run.hashes[index]));
    if (slot == nullptr || slot[1] != 0) break;
    changes[index] = {slot, kind_of(step.event)};
    const bool created = resolves(step.event) ? resolve(step, run.holds[index], run.statuses[index])
                                              : create_ordinary(step);
    if (!created) break;

    slot[0] = run.hashes[index];
    slot[1] = run.first_reference + static_cast<int32_t>(index);
    copy<transfer_id_words>(run.ids + index * transfer_id_words, step.event);
    uint32_t* balances = run.balances + index * record_words;
    copy<record_words / 2>(balances, step.debit + debit_pending);
    copy<record_words / 2>(balances + record_words / 2, step.credit + debit_pending);
    std::memcpy(step.row + timestamp_word, &step.timestamp, sizeof(step.timestamp));
    store(run.results + index * result_words, {step.timestamp, status_created});
    if ((flags_of(step.event) & linked_flag) == 0) kept = index + 1;
  }
  for (; index > kept; index -= 1) undo(run, index - 1, changes[index - 1]);
  return kept;
}

}  // namespace pacioli
