// The numbers of books that the kernel mirrors. The addon exports each, and src/ledger/books/kernel-format.ts compares
// it with the one that it stands for. Offsets count words.
#pragma once

#include <cstdint>

#define PACIOLI_BOOK_FORMAT(X)                                                                                       \
  X(cell_words, 32) X(rows_max, 8190) X(items_max, 4096) X(day_bits, 18) X(amount_bits, 112) X(name_bytes, 200)      \
  X(name_depth, 10) X(key_bytes, 256) X(memo_bytes, 4096) X(data_bytes, 16384) X(tags_max, 32) X(tag_bytes, 512)     \
  X(poster_bytes, 256) X(poster_verified, 0x4000'0000)                                                               \
  X(item_entry, 1) X(item_entry_by, 4) X(padding_shift, 8) X(flag_has_lines, 1) X(flag_hold, 2) X(flag_settles, 4)   \
  X(flag_copied, 16) X(flag_extended, 32) X(extension_action, 1) X(action_capture, 1) X(action_release, 2)           \
  X(free_kinds_first, 128)                                                                                           \
  X(expect_words, 12) X(expect_account, 0) X(expect_flags, 1) X(expect_version, 2) X(expect_min, 4)                  \
  X(expect_max, 8) X(flag_min, 1) X(flag_max, 2) X(flag_version, 4) X(flag_branch, 8) X(list_accounts, 4)            \
  X(status_ok, 1) X(booked_words, 3) X(moved_words, 13) X(place_shift, 8)                                            \
  X(domain_entry, 0) X(domain_name, 1) X(domain_tag, 2) X(list_records, 0) X(list_entries, 1) X(list_holds, 2)       \
  X(list_by_day, 0) X(list_day_openers, 1) X(list_as_recorded, 2) X(node_cells_max, 6) X(id_mark, 0x626f'6f6b)       \
  X(kind_entry, 1) X(outcome_settled, 1) X(outcome_released, 2) X(head_words, 16) X(record_kind, 0)                  \
  X(record_length, 1) X(record_book, 2) X(record_day, 3) X(record_time, 4) X(record_target, 6) X(record_sequence, 8) \
  X(record_detail, 9) X(record_row, 10) X(record_postings_before, 12) X(record_postings, 14)                         \
  X(record_content_words, 15)                                                                                        \
  X(account_plain_row, 4) X(account_posting, 6) X(account_version, 8) X(account_tree, 10) X(account_min, 12)         \
  X(account_max, 16) X(account_flags, 20) X(account_type, 21) X(account_currency, 22) X(account_chart_version, 23)   \
  X(account_last_day, 24) X(account_freezes, 25) X(account_frozen_bytes, 26) X(flag_frozen, 4) X(flag_summed, 16)    \
  X(posting_day, 0) X(posting_flags, 1) X(posting_account, 2) X(posting_entry, 4) X(posting_time, 6)                 \
  X(posting_previous, 8) X(posting_tree, 10) X(posting_debit, 12) X(posting_credit, 16) X(posting_held, 20)          \
  X(posting_debits, 24) X(posting_credits, 28) X(flag_posts, 1) X(flag_opens_day, 2)                               \
  X(list_entries_max, 250) X(list_bits, 0xffff'0000) X(kind_settings, 5) X(kind_account, 6) X(list_names, 3)         \
  X(chain_followers, 1) X(shared_depths, 4) X(account_sums, 27) X(sum_version, 4) X(sum_net, 6)                      \
  X(sum_debits_held, 11) X(sum_credits_held, 16) X(sum_min, 21) X(sum_max, 25) X(sum_flags, 29) X(sum_currency, 30)  \
  X(sum_chart_version, 31) X(flag_by_debit, 4)

namespace pacioli::books {

#define PACIOLI_DEFINE(name, value) constexpr uint32_t name = value;
PACIOLI_BOOK_FORMAT(PACIOLI_DEFINE)
#undef PACIOLI_DEFINE

}  // namespace pacioli::books
