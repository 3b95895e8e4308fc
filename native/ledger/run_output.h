// The records and index entries that one call of the second pass writes to `Work`, from where TypeScript appends them.
// Twins: records.ts and record-index.ts.
//
// Invariants:
// - The caller has checked that what it writes fits (`Booking::fits_run`).
// - `used` says all that was written. So restoring an earlier copy of it takes back everything since.
#pragma once

#include <algorithm>

#include "entries.h"

namespace pacioli::books {

constexpr uint64_t term_first = uint64_t{1} << 45;

inline void store_64(uint32_t* words, uint64_t value) { std::memcpy(words, &value, sizeof(value)); }

inline Wide id_at(uint64_t time) { return {uint64_t{id_mark} << 32 | (time & UINT32_MAX), time}; }

inline uint64_t term_of(const uint32_t* key, uint32_t list = list_entries) {
  return term_first + (uint64_t{key[3] & 0x1fff} << 32) + (key[2] ^ list);
}

struct Used {
  size_t of[counted_kinds] = {};
  size_t entries = 0;
  // What the twin would have reserved for new accounts beyond the cells that they took.
  size_t spare_cells = 0;
  uint64_t deadline = UINT64_MAX;
};

class RunOutput {
 public:
  explicit RunOutput(Work& work) : work_(work) {}

  Used used;

  uint64_t next_row(Counted table) const { return work_.rows[table] + used.of[table]; }
  uint64_t book_term(uint32_t list) const { return term_first + (uint64_t{*work_.book} << 16) + list; }
  // The row of the newest record, to which `add_term` and `add_deadline` refer.
  uint64_t row() const { return row_; }

  // Returns a record of `length` words, with the fields of the head that every kind has. The others are zero.
  uint32_t* begin_record(uint32_t kind, size_t length, uint64_t time, uint32_t list_mark) {
    uint32_t* record = work_.cells + used.of[of_cells] * cell_words;
    std::fill_n(record + (cells_for(length) - 1) * cell_words, cell_words, 0);
    std::fill_n(record, head_words, 0);
    record[record_kind] = kind;
    record[record_length] = static_cast<uint32_t>(length);
    record[record_book] = *work_.book;
    store_64(record + record_time, time);
    store_64(record + record_postings_before, next_row(of_postings));
    record[record_postings] = list_mark;
    row_ = next_row(of_cells);
    used.of[of_cells] += cells_for(length);
    work_.times[used.of[of_records]++] = {row_, time};
    first_term_ = used.of[of_terms];
    add_term(book_term(list_records), 0);
    return record;
  }

  // An index takes each pair of key and row once.
  void add_term(uint64_t term, uint32_t day) {
    const auto is_same = [term](const IndexEntry& other) { return other.key >> day_bits == term; };
    if (std::any_of(work_.terms + first_term_, work_.terms + used.of[of_terms], is_same)) return;
    work_.terms[used.of[of_terms]++] = {row_, term << day_bits | day};
  }

  void add_deadline(uint64_t deadline) {
    // A later deadline never comes.
    if (deadline <= INT64_MAX) work_.terms[used.of[of_terms]++] = {row_, deadline};
    used.deadline = std::min(used.deadline, deadline);
  }

  void add_key(uint64_t row, const Wide& key) { work_.record_keys[used.of[of_keys]++] = {row, key}; }

  // Returns the number of entries.
  size_t finish() {
    std::ranges::copy(used.of, work_.counts);
    *work_.deadline = used.deadline;
    return used.entries;
  }

 private:
  Work& work_;
  uint64_t row_ = 0;
  size_t first_term_ = 0;
};

}  // namespace pacioli::books
