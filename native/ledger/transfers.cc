#include "transfers.h"

#include <algorithm>
#include <cstring>

#include "../check.h"

namespace pacioli {
namespace {

constexpr uint32_t debit_limit = 2 << 16, credit_limit = 4 << 16;
constexpr uint32_t resolve_flags = post_flag | void_flag;
constexpr uint32_t closing_flags = 64 | 128;
constexpr uint8_t status_pending = 1, status_posted = 2, status_voided = 3;
constexpr uint32_t status_created = 0xffff'ffff;
// Three numbers whose top words are below 2^29 can be added without overflow.
constexpr unsigned top_word_safe_shift = 29;

// Events between a prefetch and its use.
constexpr size_t ahead = 16;
// The same for accounts and new rows, which are four lines each.
constexpr size_t rows_ahead = 6;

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

// One event of a run.
struct Step {
  const uint32_t* event;
  uint64_t timestamp;
  uint32_t* debit;
  uint32_t* credit;
  uint32_t* row;
};

// The checks that all plain transfers share.
bool is_sound(const Step& step) {
  const auto& [event, timestamp, debit, credit, row] = step;
  const Wide id = load(event);
  if (id == zero || id == wide_max || load_64(event + timestamp_word) != 0) return false;
  if (debit == nullptr || credit == nullptr || debit == credit) return false;
  if (((debit[code_flags_word] | credit[code_flags_word]) & closed_bit) != 0) return false;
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
