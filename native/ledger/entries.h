// The kernel for entries: see src/core/entry-kernels.ts. It never refuses an entry. It stops before any that is unusual
// or breaks a rule, and TypeScript executes that one.
//
// Nothing here knows Node or allocates. What lasts from one call to the next is in `Work`, which JavaScript can change.
// So each position that is read from it is checked before it is used. For the same reason, a broken invariant does not
// abort the process: the kernel names it in `broken` and returns, and TypeScript throws.
#pragma once

#include <cstddef>
#include <cstdint>
#include <span>

#include "entry_view.h"
#include "slots.h"

namespace pacioli::books {

constexpr size_t keys_max = 2 * items_max;
constexpr size_t key_words = 4;
// Of the tags and ancestors of one request.
constexpr size_t term_keys_max = 8 * items_max;
// Of the settlements of one request, and the holds that one call of `plan_settlements` takes.
constexpr size_t settlement_words_max = 32 * items_max;
constexpr size_t holds_max = 256;

// See src/ledger/books/lone-terms.ts.
constexpr size_t lone_term_slots = 1 << 18;

// Accounts that one call of `guess_accounts` or `book_entries` takes. An entry has at least two.
constexpr size_t run_accounts_max = 256;
constexpr size_t run_entries_max = run_accounts_max / 2;
constexpr size_t run_transfers_max = 256;
constexpr size_t run_sums_max = 256;
constexpr size_t run_cells_max = 1024;
constexpr size_t run_terms_max = 4096;
// A new account has two records and one key. An entry has one record and up to two keys.
constexpr size_t run_records_max = run_entries_max + 2 * run_accounts_max;
// The rows that a list may change: book accounts, plain accounts and sums.
constexpr size_t staged_max = 2 * run_accounts_max + run_sums_max;

// Of the new accounts of one request: see src/ledger/books/kernel-openings.ts.
constexpr size_t forms_max = 64;

// A number that is no row gives one that no table has.
inline uint64_t row_of(double row) { return row >= 0 && row < 0x1p53 ? static_cast<uint64_t>(row) : UINT64_MAX; }

// An entry of a sorted index with short keys.
struct IndexEntry {
  uint64_t row;
  uint64_t key;
};

struct RecordKey {
  uint64_t row;
  Wide key;
};

// Positions in `counts`. `room` and `rows` have as many of the first as they are long.
enum Counted : size_t {
  of_cells, of_transfers, of_postings, of_accounts, of_work, of_reply, of_terms, of_posting_terms, of_records, of_keys,
  of_opened, counted_kinds
};

// The fields are documented in src/ledger/books/kernel-memory.ts.
#define PACIOLI_WORK_FIELDS(X)                                                                                       \
  X(uint32_t, book, 1) X(uint32_t, currencies, 1) X(uint32_t, extends, 1) X(uint32_t, seed, 1) X(uint32_t, today, 1) \
  X(uint32_t, locked_through, 1) X(uint32_t, chart_version, 1) X(uint32_t, freezes, 1) X(uint32_t, items, 1)         \
  X(uint32_t, poster_at, 1) X(uint32_t, keys_seen, 1) X(uint32_t, terms_used, 1) X(uint32_t, settlements_used, 1)    \
  X(uint32_t, state, items_max) X(uint32_t, item_at, items_max) X(uint32_t, item_key, items_max)                     \
  X(uint32_t, item_keys, items_max) X(uint32_t, item_accounts, items_max) X(uint32_t, item_lines, items_max)         \
  X(uint32_t, item_voids, items_max) X(uint32_t, item_account, items_max) X(uint32_t, item_places, items_max)        \
  X(uint32_t, item_term, items_max) X(uint32_t, item_terms, items_max) X(uint32_t, item_settlement, items_max)       \
  X(uint64_t, item_time, items_max) X(uint32_t, item_branches, items_max) X(uint32_t, all_holds, 1)                  \
  X(uint32_t, marks, 1) X(double, lone_terms, lone_term_slots) X(uint32_t, account_currencies, rows_max)             \
  X(uint32_t, keys, keys_max * key_words) X(double, key_rows, keys_max) X(uint8_t, repeated, keys_max)               \
  X(uint32_t, seen, 2 * keys_max)                                                                                    \
  X(uint32_t, account_keys, rows_max * key_words) X(uint32_t, account_days, rows_max)                                \
  X(double, account_rows, rows_max) X(double, plain_rows, rows_max) X(double, late_trees, rows_max)                  \
  X(uint32_t, term_keys, term_keys_max * key_words) X(uint32_t, settlements, settlement_words_max)                   \
  X(uint32_t, hold_items, holds_max) X(uint32_t, hold_at, holds_max)                                                 \
  X(uint32_t, shares, 1) X(double, sum_rows, rows_max * shared_depths) X(uint32_t, account_names, rows_max)          \
  X(uint32_t, account_forms, rows_max) X(uint32_t, forms, forms_max * record_words)                                  \
  X(uint32_t, form_ledgers, forms_max) X(uint64_t, next_plain_row, 1) X(uint32_t, staged, staged_max * record_words) \
  X(uint32_t, room, 5) X(uint64_t, rows, 4) X(uint32_t, counts, counted_kinds) X(uint64_t, deadline, 1)              \
  X(uint32_t, new_accounts, run_accounts_max * record_words) X(uint32_t, new_plain, run_accounts_max * record_words) \
  X(RecordKey, record_keys, run_records_max) X(IndexEntry, opened, run_accounts_max * name_depth)                    \
  X(uint32_t, cells, run_cells_max * cell_words) X(uint32_t, postings, run_accounts_max * record_words)              \
  X(uint32_t, transfers, run_transfers_max * record_words) X(uint32_t, balances, run_transfers_max * record_words)   \
  X(double, debit_rows, run_transfers_max) X(double, credit_rows, run_transfers_max)                                 \
  X(double, voided_rows, run_transfers_max)                                                                          \
  X(IndexEntry, times, run_records_max) X(IndexEntry, terms, run_terms_max)                                          \
  X(IndexEntry, posting_terms, 3 * run_accounts_max)                                                                 \
  X(uint32_t, must_prepare, 1) X(uint32_t, late, 1) X(uint32_t, late_day, 1)                                         \
  X(uint32_t, changes, entry_accounts_max * 8) X(uint64_t, trees, entry_accounts_max) X(char, broken, 64)

struct Work {
#define PACIOLI_FIELD(Type, name, count) Type name[count];
  PACIOLI_WORK_FIELDS(PACIOLI_FIELD)
#undef PACIOLI_FIELD
};

// The `state` of an item.
enum ItemState : uint32_t { for_twin, ready, awaits_hold };

// Where the first pass is: an item, its word in the request, and the numbers of its first key and account.
struct Position {
  size_t item;
  size_t at;
  size_t key;
  size_t account;
};

// Returns the first item that it has not planned.
size_t plan_entries(Work& work, std::span<const uint32_t> request, Position next);

// Completes the plans of the first `count` of `hold_items`, whose open holds are in `records`. Their accounts get the
// numbers from `account` on. Returns the next free number.
size_t plan_settlements(Work& work, std::span<const uint32_t> request, std::span<const uint32_t> records, size_t count,
                        size_t account);

// Writes the row of the first account with each key's hash, or -1.
void guess_accounts(Work& work, size_t first, size_t count, const Slots& slots);

// Compares the keys with the guessed accounts, and notes their plain rows and sums.
// accounts[i] is null without a guess.
void confirm_accounts(Work& work, size_t first, size_t count, uint32_t* const* accounts);

// Whether the rows of a paged table may be changed.
struct Pages {
  std::span<const uint8_t> states;
  size_t shift;
  size_t touched;
  size_t first_row;
};

// Consecutive items, and the rows of their accounts, one item after the other.
struct Run {
  size_t first;
  size_t end;
  size_t account_count;
  size_t sum_count;
  // The rows of their sums follow those of the accounts.
  double book_rows[run_accounts_max + run_sums_max];
  double plain_rows[run_accounts_max];
  // By account, and for the end: the number of sums that the accounts before it have.
  uint16_t sums_before[run_accounts_max + 1];
};

// The items from `first` on, below `end`, that one call may book.
void find_run(const Work& work, size_t first, size_t end, Run* run);

struct RunMemory {
  std::span<const uint32_t> request;
  std::span<uint32_t> reply;
  // For each row of the run. Null if it was not found.
  uint32_t* const* book_accounts;
  uint32_t* const* plain_accounts;
  Pages book_pages;
  Pages plain_pages;
};

// Returns the number of entries that it has booked. `prepared`: the last call stopped for the first of them,
// or for its list.
size_t book_entries(Work& work, const Run& run, const RunMemory& memory, bool prepared);

}  // namespace pacioli::books
