// Reads an untrusted item of `post_entries` (src/protocol/books/entry.ts).
//
// Invariant: what `validate_entry` accepts, `PostEntries.open` accepts too. The reverse does not hold. It takes only
// entries of moderate size that post, hold, or end a hold. They have no asked amounts or `force`, and each of their
// accounts has a line.
#pragma once

#include <cstddef>
#include <cstdint>
#include <span>

#include "book_format.h"
#include "records.h"

namespace pacioli::books {

constexpr size_t entry_accounts_max = 32;
constexpr size_t entry_lines_max = 64;
constexpr size_t entry_expectations_max = 8;
constexpr size_t entry_words_max = 4096;
constexpr size_t movement_words_max = 2 + entry_accounts_max * (2 + name_bytes / 4) + 5 * entry_lines_max;

inline size_t cells_for(size_t words) { return (words + cell_words - 1) / cell_words; }

struct Text {
  const uint8_t* bytes;
  size_t length;
};

struct Line {
  uint32_t debit;
  uint32_t credit;
  Wide amount;
};

struct Lines {
  size_t count;
  Line each[entry_lines_max];

  const Line* begin() const { return each; }
  const Line* end() const { return each + count; }
};

struct Movements {
  size_t account_count;
  uint32_t currencies[entry_accounts_max];
  Text names[entry_accounts_max];
  Lines lines;
  // A bit for each account that has a line.
  uint64_t lined;
};

struct Expectation {
  uint32_t place;
  uint32_t flags;
  // All its words, within the entry's content.
  const uint32_t* words;
};

// Every length and position in it was checked, and is a copy. So it stays safe to use if the request's memory changes.
struct EntryView {
  // The word after the item.
  size_t end;
  std::span<const uint32_t> content;
  // With its length. Empty if the request's poster applies.
  std::span<const uint32_t> poster;
  uint32_t flags;
  // The bits of `flags` that give its place in a list, or 0.
  uint32_t list_mark;
  uint32_t date;
  uint32_t seconds;
  Text key;
  Text link;
  size_t tag_count;
  Text tags[tags_max];
  Movements moves;
  size_t expectation_count;
  Expectation expected[entry_expectations_max];
  // A bit for each account with an expectation on its branch.
  uint32_t branches;

  std::span<const Expectation> expectations() const { return {expected, expectation_count}; }
  bool has(uint32_t flag) const { return (flags & flag) != 0; }
  bool releases() const { return has(flag_settles) && has(flag_has_lines) && moves.lines.count == 0; }
};

// What links.ts works out for an entry that ends a hold. In `Work`, the head is followed by the movements as the record
// will have them, and then by the lines of the hold, between the same accounts.
struct SettlementHead {
  uint64_t hold_row;
  uint64_t hold_time;
  uint64_t first_pending;
  // What loading the hold costs of the request's room.
  uint64_t work;
};
constexpr size_t settlement_head_words = sizeof(SettlementHead) / 4;

struct Settlement {
  SettlementHead head;
  std::span<const uint32_t> movement_words;
  Lines held;
};

// Reads the item at request[at]. This checks no more than memory safety needs.
bool read_entry(std::span<const uint32_t> request, size_t at, EntryView* entry);

// The same with all checks, except those that depend on the book and the level.
bool validate_entry(std::span<const uint32_t> request, size_t at, EntryView* entry);

// Reads the content of a stored entry.
bool read_stored(std::span<const uint32_t> content, EntryView* entry);

bool read_settlement(std::span<const uint32_t> words, size_t at, Settlement* settlement, Movements* moves);

}  // namespace pacioli::books
