#include "entry_view.h"

namespace pacioli::books {
namespace {

bool is_utf8(const Text& text) {
  for (size_t at = 0; at < text.length; at += 1) {
    const uint32_t first = text.bytes[at];
    if (first < 0x80) continue;
    if (first < 0xc2 || first > 0xf4) return false;
    const size_t more = first < 0xe0 ? 1 : first < 0xf0 ? 2 : 3;
    if (at + more >= text.length) return false;
    uint32_t point = first & (0x3f >> more);
    for (const size_t last = at + more; at < last; at += 1) {
      if ((text.bytes[at + 1] & 0xc0) != 0x80) return false;
      point = point << 6 | (text.bytes[at + 1] & 0x3f);
    }
    if (more == 2 && (point < 0x800 || (point >= 0xd800 && point < 0xe000))) return false;
    if (more == 3 && (point < 0x1'0000 || point > 0x10'ffff)) return false;
  }
  return true;
}

bool is_name(const Text& text) {
  size_t depth = 1;
  bool after_gap = true;
  for (size_t at = 0; at < text.length; at += 1) {
    const uint8_t byte = text.bytes[at];
    const bool is_gap = byte == ':' || byte == ' ';
    if (byte < ' ' || byte == 0x7f || byte == '*' || (is_gap && after_gap)) return false;
    if (byte == ':') depth += 1;
    after_gap = is_gap;
  }
  return !after_gap && depth <= name_depth;
}

// As `WordReader`: after bad input it is unsound, and gives zeros and empty ranges.
template <bool thorough>
class WordReader {
 public:
  explicit WordReader(std::span<const uint32_t> words) : rest_(words) {}

  bool sound = true;

  std::span<const uint32_t> rest() const { return rest_; }

  void require(bool condition) { sound = sound && condition; }

  std::span<const uint32_t> take(size_t count) {
    require(count <= rest_.size());
    if (!sound) return {};
    const auto taken = rest_.first(count);
    rest_ = rest_.subspan(count);
    return taken;
  }

  uint32_t word(size_t most = UINT32_MAX) {
    const auto taken = take(1);
    const uint32_t value = sound ? taken[0] : 0;
    require(value <= most);
    return sound ? value : 0;
  }

  Text text(size_t bytes_max) {
    const size_t length = word(bytes_max);
    const auto words = take((length + 3) / 4);
    if (!sound) return {nullptr, 0};
    const Text text{reinterpret_cast<const uint8_t*>(words.data()), length};
    if constexpr (thorough) {
      uint32_t bits = 0;
      for (const uint32_t each : words) bits |= each;
      require((bits & 0x8080'8080) == 0 || is_utf8(text));
      require(length % 4 == 0 || words.back() >> 8 * (length % 4) == 0);
    }
    return text;
  }

 private:
  std::span<const uint32_t> rest_;
};

// Passes the padding of an item that has a poster of its own.
template <bool thorough>
void read_poster(WordReader<thorough>& reader, EntryView* entry) {
  const uint32_t first = reader.word();
  const size_t padding = first >> padding_shift;
  reader.require(padding > 1);
  const auto words = reader.take(padding - 1);
  WordReader<thorough> inner(words);
  inner.text(poster_bytes);
  reader.require(inner.sound);
  entry->poster = words.first(words.size() - inner.rest().size());
  // Padding must not hide a link, for which the item's span is longer.
  reader.require(reader.rest().empty() || (reader.rest()[0] & flag_settles & ~first) == 0);
}

// Returns a bit for each account that has a line.
template <bool thorough>
uint64_t read_lines(WordReader<thorough>& reader, const Movements& moves, Lines* lines) {
  lines->count = reader.word(entry_lines_max);
  uint64_t lined = 0;
  for (size_t index = 0; index < lines->count; index += 1) {
    const auto words = reader.take(5);
    if (!reader.sound) break;
    const Line line{words[0] & 0xffff, words[0] >> 16, load(&words[1])};
    reader.require(line.debit < moves.account_count && line.credit < moves.account_count);
    if (!reader.sound) break;
    reader.require(line.debit != line.credit && line.amount.high >> (amount_bits - 64) == 0);
    reader.require(moves.currencies[line.debit] == moves.currencies[line.credit]);
    lined |= uint64_t{1} << line.debit | uint64_t{1} << line.credit;
    lines->each[index] = line;
  }
  return lined;
}

template <bool thorough>
void read_movements(WordReader<thorough>& reader, Movements* moves) {
  moves->account_count = reader.word(entry_accounts_max);
  for (size_t account = 0; account < moves->account_count; account += 1) {
    moves->currencies[account] = reader.word();
    moves->names[account] = reader.text(name_bytes);
    if constexpr (thorough) reader.require(is_name(moves->names[account]));
  }
  moves->lined = read_lines(reader, *moves, &moves->lines);
}

template <bool thorough>
void read_expectations(WordReader<thorough>& reader, EntryView* entry) {
  entry->expectation_count = reader.word(entry_expectations_max);
  entry->branches = 0;
  for (Expectation& each : std::span(entry->expected, entry->expectation_count)) {
    const auto words = reader.take(expect_words);
    if (!reader.sound) break;
    each = {words[expect_account], words[expect_flags], words.data()};
    reader.require(each.place < entry->moves.account_count && each.flags < 2 * flag_branch);
    if (reader.sound && (each.flags & flag_branch) != 0) entry->branches |= 1U << each.place;
  }
}

// The only extension with a meaning that passes is an action which says what the entry does anyway.
template <bool thorough>
void read_extensions(WordReader<thorough>& reader, const EntryView& entry) {
  uint32_t before = 0;
  do {
    const uint32_t kind = reader.word();
    const auto words = reader.take(reader.word());
    const bool is_action = kind == extension_action && entry.has(flag_settles) && words.size() == 1 &&
                           words[0] == (entry.releases() ? action_release : action_capture);
    reader.require(kind > before && (is_action || kind >= free_kinds_first));
    before = kind;
  } while (reader.sound && !reader.rest().empty());
}

template <bool thorough>
bool read_content(WordReader<thorough>& reader, EntryView* entry) {
  entry->content = reader.rest();
  entry->flags = reader.word();
  entry->list_mark = entry->flags & list_bits;
  const uint32_t kind = entry->flags & ~(flag_copied | flag_extended | list_bits);
  const bool settles = (kind & ~flag_has_lines) == flag_settles;
  if (!settles && (kind & ~flag_hold) != flag_has_lines) return false;
  entry->date = reader.word((1 << day_bits) - 1);
  entry->seconds = reader.word(entry->has(flag_hold) ? UINT32_MAX : 0);
  entry->key = reader.text(key_bytes);
  reader.text(memo_bytes);
  entry->link = reader.text(key_bytes);
  reader.require(entry->key.length > 0 && (entry->link.length > 0) == settles);
  reader.text(data_bytes);
  entry->tag_count = reader.word(tags_max);
  for (size_t tag = 0; tag < entry->tag_count; tag += 1) entry->tags[tag] = reader.text(tag_bytes + 1);
  const Movements& moves = entry->moves;
  read_movements(reader, &entry->moves);
  reader.require(moves.lined + 1 == uint64_t{1} << moves.account_count);
  reader.require(moves.lines.count == 0 ? settles : entry->has(flag_has_lines));
  read_expectations(reader, entry);
  if (entry->has(flag_extended)) read_extensions(reader, *entry);
  return reader.sound && reader.rest().empty();
}

template <bool thorough>
bool read_item(std::span<const uint32_t> request, size_t at, EntryView* entry) {
  WordReader<thorough> frame(request);
  frame.take(at);
  const uint32_t kind = frame.word();
  WordReader<thorough> reader(frame.take(frame.word(entry_words_max)));
  if (!frame.sound || (kind != item_entry && kind != item_entry_by)) return false;
  entry->end = request.size() - frame.rest().size();
  entry->poster = {};
  if (kind == item_entry_by) read_poster(reader, entry);
  return read_content(reader, entry);
}

}  // namespace

bool read_entry(std::span<const uint32_t> request, size_t at, EntryView* entry) {
  return read_item<false>(request, at, entry);
}

bool validate_entry(std::span<const uint32_t> request, size_t at, EntryView* entry) {
  return read_item<true>(request, at, entry);
}

bool read_stored(std::span<const uint32_t> content, EntryView* entry) {
  WordReader<false> reader(content);
  return read_content(reader, entry);
}

bool read_settlement(std::span<const uint32_t> words, size_t at, Settlement* settlement, Movements* moves) {
  WordReader<false> reader(words);
  reader.take(at);
  const auto head = reader.take(settlement_head_words);
  if (!reader.sound) return false;
  std::memcpy(&settlement->head, head.data(), sizeof(SettlementHead));
  const auto rest = reader.rest();
  read_movements(reader, moves);
  settlement->movement_words = rest.first(rest.size() - reader.rest().size());
  read_lines(reader, *moves, &settlement->held);
  return reader.sound;
}

}  // namespace pacioli::books
