// Reads an untrusted item of `post_entries` (src/protocol/books/entry.ts).
//
// Invariant: what `validate_entry` accepts, `PostEntries.open` accepts too. The reverse does not hold. It takes only entries
// of moderate size that have no link, expectation, or extension with a meaning to the ledger.
#pragma once

#include <cstddef>
#include <cstdint>
#include <span>

#include "book_format.h"
#include "records.h"

namespace pacioli::books {

constexpr size_t entry_accounts_max = 32;
constexpr size_t entry_lines_max = 64;
constexpr size_t entry_words_max = 4096;

struct Text {
  const uint8_t* bytes;
  size_t length;
};

struct Line {
  uint32_t debit;
  uint32_t credit;
  Wide amount;
};

// Every length and position in it was checked, and is a copy. So it stays safe to use if the request's memory changes.
struct EntryView {
  // The word after the item.
  size_t end;
  std::span<const uint32_t> content;
  // With its length. Empty if the request's poster applies.
  std::span<const uint32_t> poster;
  uint32_t flags;
  uint32_t date;
  uint32_t seconds;
  Text key;
  size_t tag_count;
  Text tags[tags_max];
  size_t account_count;
  uint32_t currencies[entry_accounts_max];
  Text names[entry_accounts_max];
  size_t line_count;
  Line lines[entry_lines_max];
};

// Reads the item at request[at]. This checks no more than memory safety needs.
bool read_entry(std::span<const uint32_t> request, size_t at, EntryView* entry);

// The same with all checks, except those that depend on the book and the level.
bool validate_entry(std::span<const uint32_t> request, size_t at, EntryView* entry);

}  // namespace pacioli::books
