// Opens an account whose name has no record yet. Twins: `Booking.open` in booking.ts, and `RecordIndex.addName`.
//
// TypeScript has found its rule, and has checked that nothing else opens it first (kernel-openings.ts).
#pragma once

#include "run_output.h"

namespace pacioli::books {

// In a plain account's `code_flags_word`.
constexpr uint32_t history_bit = 8 << 16;
// Each of the two records has the terms of all records, of its list, and of the name and its ancestors.
constexpr size_t opening_terms_max = 2 * (2 + name_depth);

inline size_t text_words(const Text& text) { return 1 + (text.length + 3) / 4; }

// What the twin reserves for the two records.
inline size_t opening_cells(const Text& name) { return 2 * cells_for(head_words + text_words(name) + 3); }

inline size_t count_ancestors(const Text& name) {
  return name.length == 0 ? 0 : static_cast<size_t>(std::count(name.bytes + 1, name.bytes + name.length, ':'));
}

struct Opening {
  Text name;
  // The keys of the names above it.
  std::span<const uint32_t> ancestors;
  // Its rows in `Work`, which `begin_account` has filled.
  uint32_t* account;
  uint32_t* plain;
  uint64_t plain_time;
  uint64_t entry_time;
  uint32_t list_mark;
};

// Fills the rows of a new account far enough for an entry to be judged on them.
inline void begin_account(const Work& work, size_t form, const uint32_t* key, uint32_t* account, uint32_t* plain) {
  copy<record_words>(account, work.forms + form * record_words);
  copy<key_words>(account, key);
  std::fill_n(plain, record_words, 0);
  plain[ledger_word] = work.form_ledgers[form];
  plain[code_flags_word] = history_bit | closed_bit | account[account_type];
}

// Returns true if a term was lone until now (lone-terms.ts).
inline bool open_account(Work& work, RunOutput& output, const Opening& opening) {
  const Text& name = opening.name;
  const auto ancestors = opening.ancestors;
  uint32_t *account = opening.account, *plain = opening.plain;
  const uint32_t currency = account[account_currency];
  bool was_lone = false;
  const auto add_term = [&](uint64_t term) {
    output.add_term(term, 0);
    double& slot = work.lone_terms[term % lone_term_slots];
    if (slot != static_cast<double>(term)) return;
    slot = 0;
    was_lone = true;
  };
  // The content begins with the name, and the poster is empty.
  const auto write_record = [&](uint32_t kind, uint32_t list, size_t content_words) {
    uint32_t* record = output.begin_record(kind, head_words + content_words + 1, opening.entry_time, opening.list_mark);
    record[record_content_words] = static_cast<uint32_t>(content_words);
    record[head_words] = static_cast<uint32_t>(name.length);
    std::memmove(record + head_words + 1, name.bytes, 4 * (text_words(name) - 1));
    add_term(output.book_term(list));
    add_term(term_of(account, list));
    for (size_t at = 0; at < ancestors.size(); at += key_words) add_term(term_of(&ancestors[at], list));
    return record;
  };

  const size_t cells_before = output.used.of[of_cells];
  uint32_t* settings = write_record(kind_settings, list_names, text_words(name) + 2) + head_words + text_words(name);
  settings[0] = 2;
  settings[1] = '{' | '}' << 8;
  Wide name_key = load(account);
  name_key.low = (name_key.low & ~uint64_t{UINT32_MAX}) | (account[0] - currency);
  output.add_key(output.row(), name_key);

  store(plain, id_at(opening.plain_time));
  store_64(plain + timestamp_word, opening.plain_time);
  uint32_t* record = write_record(kind_account, list_accounts + currency, text_words(name));
  record[record_detail] = currency;
  store_64(record + record_row, output.next_row(of_accounts));
  for (size_t at = 0; at < ancestors.size(); at += key_words) {
    work.opened[output.used.of[of_opened]++] = {output.row(), term_of(&ancestors[at], list_accounts + currency)};
  }
  output.used.of[of_accounts] += 1;
  output.used.spare_cells += opening_cells(name) - (output.used.of[of_cells] - cells_before);
  return was_lone;
}

}  // namespace pacioli::books
