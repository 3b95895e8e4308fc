// The first pass over a request: validates its entries, hashes their texts, and finds their accounts.
#include <algorithm>
#include <bit>

#include "entries.h"
#include "sha256.h"

namespace pacioli::books {
namespace {

// Accounts between a prefetch and its use.
constexpr size_t accounts_ahead = 16;

bool fits_book(const Work& work, std::span<const uint32_t> request, const EntryView& entry) {
  if (!entry.poster.empty()) {
    const size_t at = *work.poster_at;
    if (*work.extends == 0 || at >= request.size() || (request[at] & poster_verified) != 0) return false;
  }
  if ((entry.flags & flag_extended) != 0 && *work.extends == 0) return false;
  const uint32_t* currencies = entry.currencies;
  return *std::max_element(currencies, currencies + entry.account_count) < *work.currencies;
}

// Hashes the tags and the ancestors into `term_keys`, from number `first` on. Returns how many there are, even if not
// all have fit.
size_t hash_terms(Work& work, const EntryView& entry, size_t first, TextKeys& hashes) {
  size_t next = first;
  const auto add = [&](uint32_t domain, const uint8_t* bytes, size_t length) {
    if (next < term_keys_max) hashes.add(domain, bytes, length, work.term_keys + next * key_words);
    next += 1;
  };
  for (size_t tag = 0; tag < entry.tag_count; tag += 1) {
    add(domain_tag, entry.tags[tag].bytes, entry.tags[tag].length);
  }
  for (size_t account = 0; account < entry.account_count; account += 1) {
    const Text& name = entry.names[account];
    for (size_t length = 1; length < name.length; length += 1) {
      if (name.bytes[length] == ':') add(domain_name, name.bytes, length);
    }
  }
  return next - first;
}

// Marks the keys that may have occurred earlier in the request, which includes those that TypeScript has gathered.
void mark_repeats(Work& work, size_t items, size_t end) {
  const size_t slots = std::bit_ceil(4 * items);
  if (*work.keys_seen == 0) std::fill_n(work.seen, slots, 0);
  for (size_t key = *work.keys_seen; key < end; key += 1) {
    const uint32_t hash = hash_id(work.keys + key * key_words, *work.seed) | 1;
    size_t slot = (hash >> 1) & (slots - 1);
    for (size_t probes = 0; probes < slots && work.seen[slot] != 0 && work.seen[slot] != hash; probes += 1) {
      slot = (slot + 1) & (slots - 1);
    }
    work.repeated[key] = work.seen[slot] != 0;
    work.seen[slot] = hash;
  }
  *work.keys_seen = static_cast<uint32_t>(end);
}

}  // namespace

size_t plan_entries(Work& work, std::span<const uint32_t> request, Position next) {
  const size_t first = next.item, items = std::min<size_t>(*work.items, items_max);
  TextKeys hashes(*work.book);
  EntryView entry;
  for (; next.item < items && next.key < keys_max; next.item += 1) {
    if (!validate_entry(request, next.at, &entry) || !fits_book(work, request, entry)) break;
    if (next.account + entry.account_count > rows_max) break;
    hashes.add(domain_entry, entry.key.bytes, entry.key.length, work.keys + next.key * key_words);
    for (size_t place = 0; place < entry.account_count; place += 1) {
      const Text& name = entry.names[place];
      uint32_t* key = work.account_keys + (next.account + place) * key_words;
      hashes.add(domain_name, name.bytes, name.length, key, entry.currencies[place]);
      work.account_days[next.account + place] = entry.date;
    }
    const size_t first_term = *work.terms_used;
    const size_t terms = hash_terms(work, entry, first_term, hashes);
    *work.terms_used = static_cast<uint32_t>(first_term + terms);
    work.takes[next.item] = first_term + terms <= term_keys_max;
    work.item_at[next.item] = static_cast<uint32_t>(next.at);
    work.item_key[next.item] = static_cast<uint32_t>(next.key);
    work.item_account[next.item] = static_cast<uint32_t>(next.account);
    work.item_accounts[next.item] = static_cast<uint32_t>(entry.account_count);
    work.item_term[next.item] = static_cast<uint32_t>(first_term);
    work.item_terms[next.item] = static_cast<uint32_t>(terms);
    work.item_lines[next.item] = static_cast<uint32_t>(entry.line_count);
    next.at = entry.end;
    next.key += 1;
    next.account += entry.account_count;
  }
  hashes.finish();
  if (next.item > first) mark_repeats(work, items, next.key);
  return next.item;
}

void guess_accounts(Work& work, size_t first, size_t count, const Slots& slots) {
  uint32_t hashes[run_accounts_max];
  for (size_t index = 0; index < count; index += 1) {
    hashes[index] = hash_id(work.account_keys + (first + index) * key_words, *work.seed);
    prefetch_slot(slots, hashes[index]);
  }
  for (size_t index = 0; index < count; index += 1) {
    const int32_t* slot = find_slot(slots, hashes[index]);
    const bool sure = slot != nullptr && slot[1] >= 0 && slot[1] <= narrow_max;
    work.account_rows[first + index] = sure ? slot[1] - 1 : -1;
  }
}

void confirm_accounts(Work& work, size_t first, size_t count, uint32_t* const* accounts) {
  for (size_t index = 0; index < count + accounts_ahead; index += 1) {
    if (index < count && accounts[index] != nullptr) prefetch_record(accounts[index]);
    if (index < accounts_ahead) continue;
    const uint32_t* account = accounts[index - accounts_ahead];
    const size_t number = first + index - accounts_ahead;
    work.late_trees[number] = -1;
    if (account == nullptr || load(account) != load(work.account_keys + number * key_words)) {
      work.account_rows[number] = -1;
      work.plain_rows[number] = -1;
      continue;
    }
    work.plain_rows[number] = static_cast<double>(load_64(account + account_plain_row));
    const uint32_t day = work.account_days[number];
    if (day == 0 || day >= account[account_last_day]) continue;
    work.late_trees[number] = static_cast<double>(load_64(account + account_tree)) - 1;
  }
}

}  // namespace pacioli::books
