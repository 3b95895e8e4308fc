// The second pass: judges each entry on its accounts, changes them, and writes the reply. New rows and index entries go
// to `Work`, from where TypeScript appends them. Twins: draft.ts, rules.ts, booking.ts, record-index.ts and
// invariants.ts, which says what may be asserted.
//
// Invariant: an entry changes nothing before `Booking::write`, which only a broken invariant can stop.
#include <algorithm>
#include <string_view>

#include "entries.h"

namespace pacioli::books {
namespace {

// Of a transfer: the code of a line, and the internal flags that say that both accounts are closed.
constexpr uint32_t line_code = 1, both_closed = 0xc000;
constexpr uint64_t term_first = uint64_t{1} << 45;
// What find-branches.ts spends of the room on a branch with one account.
constexpr size_t lone_branch_work = 2;
// Accounts between a prefetch and its use.
constexpr size_t prefetch_ahead = 12;

void store_64(uint32_t* words, uint64_t value) { std::memcpy(words, &value, sizeof(value)); }

Wide& operator+=(Wide& sum, const Wide& more) { return sum = sum + more; }
Wide& operator-=(Wide& sum, const Wide& less) { return sum = sum - less; }

Wide id_at(uint64_t time) { return {uint64_t{id_mark} << 32 | (time & UINT32_MAX), time}; }

bool is_touched(const Pages& pages, uint64_t row) {
  const uint64_t page = (row - pages.first_row) >> pages.shift;
  return page < pages.states.size() && pages.states[page] == pages.touched;
}

bool is_below(const Wide& a, const Wide& b) {
  return a.high != b.high ? static_cast<int64_t>(a.high) < static_cast<int64_t>(b.high) : a.low < b.low;
}

bool grows_by_debit(const uint32_t* account) { return account[account_type] <= 2; }

uint64_t term_of(const uint32_t* key, uint32_t list = list_entries) {
  return term_first + (uint64_t{key[3] & 0x1fff} << 32) + (key[2] ^ list);
}

enum class Verdict { book, unusual, prepare, run_ends };

// As they lie in a plain account.
struct Totals {
  Wide debits_held, debits, credits_held, credits;

  Wide posted(bool by_debit) const { return by_debit ? debits - credits : credits - debits; }
  Wide available(bool by_debit) const { return posted(by_debit) - (by_debit ? credits_held : debits_held); }
  Wide highest(bool by_debit) const { return posted(by_debit) + (by_debit ? debits_held : credits_held); }
};
static_assert(sizeof(Totals) == 4 * (credit_posted + 4 - debit_pending));

// An account of the entry in progress.
struct Place {
  uint32_t* account;
  uint32_t* plain;
  uint64_t row;
  uint64_t plain_row;
  // What the entry adds to its totals.
  Wide debit{}, credit{}, debit_held{}, credit_held{};
};

class Booking {
 public:
  Booking(Work& work, const Run& run, const RunMemory& memory) : work_(work), run_(run), memory_(memory) {}

  Verdict judge(size_t item, bool prepared) {
    if (used_[of_work] >= work_.room[of_work]) return Verdict::run_ends;
    if (!open(item) || !find_places()) return Verdict::unusual;
    late_ = 0;
    bool touched = true;
    for (size_t index = 0; index < moves_.account_count; index += 1) {
      const Place& place = places_[index];
      if (!is_usable(place.account, moves_.currencies[index])) return Verdict::unusual;
      if (!within_limits(place.account, after_[index] = totals_after(place))) return Verdict::unusual;
      if (posts(index) && day_ < place.account[account_last_day]) late_ |= 1U << index;
      touched = touched && is_touched(memory_.book_pages, place.row) &&
                is_touched(memory_.plain_pages, place.plain_row);
    }
    for (const Expectation& expectation : entry_.expectations()) {
      if (!is_met(expectation)) return Verdict::unusual;
    }
    // The nodes of a prepared entry have been appended.
    if (!fits_request(prepared ? 0 : std::popcount(late_) * node_cells_max)) return Verdict::unusual;
    if (!touched || (late_ != 0 && !prepared)) return Verdict::prepare;
    return fits_run() ? Verdict::book : Verdict::run_ends;
  }

  // Tells TypeScript what to add to the day trees.
  void describe_late() {
    *work_.late = late_;
    *work_.late_day = day_;
    for (size_t index = 0; index < moves_.account_count; index += 1) {
      store(work_.changes + 8 * index, places_[index].debit);
      store(work_.changes + 8 * index + 4, places_[index].credit);
    }
  }

  // Returns false if an invariant is broken.
  bool write(bool prepared) {
    const bool as_prepared = prepared ? late_ == *work_.late && day_ == *work_.late_day : late_ == 0;
    if (!as_prepared) return report("an entry is written as it was prepared");
    if (!check_balanced()) return false;
    const uint64_t row = next_row(of_cells);
    write_record();
    index_record(row);
    write_transfers();
    if (!check_booked()) return false;
    uint32_t* result = memory_.reply.data() + used_[of_reply];
    result[0] = status_ok;
    result[1] = static_cast<uint32_t>(result_words() - 2);
    store_64(result + 2, time_);
    result[4] = day_;
    uint32_t* moved = std::ranges::copy(settlement_.movement_words, result + 2 + booked_words).out;
    used_[of_reply] += result_words();
    used_[of_work] += settlement_.head.work;
    for (const Expectation& each : entry_.expectations()) {
      if ((each.flags & flag_branch) != 0) used_[of_work] += lone_branch_work;
    }
    for (size_t index = 0; index < moves_.account_count; index += 1) {
      write_posting(index, row, moved + index * moved_words);
    }
    booked_ += 1;
    return true;
  }

  size_t finish() {
    std::ranges::copy(used_, work_.counts);
    *work_.deadline = deadline_;
    return booked_;
  }

 private:
  uint64_t next_row(Counted table) const { return work_.rows[table] + used_[table]; }
  size_t derived_words() const { return settlement_.movement_words.size(); }
  size_t length() const { return head_words + entry_.content.size() + entry_.poster.size() + derived_words(); }
  size_t record_cells() const { return cells_for(length()); }
  size_t result_words() const { return 2 + booked_words + derived_words() + moves_.account_count * moved_words; }
  size_t transfer_count() const { return held_.count + moves_.lines.count; }
  bool has_line(size_t place) const { return (moves_.lined >> place & 1) != 0; }
  bool posts(size_t place) const { return !holds_ && has_line(place); }

  bool open(size_t item) {
    const size_t key = work_.item_key[item];
    if (key >= keys_max || work_.key_rows[key] >= 0 || work_.repeated[key] != 0) return false;
    if (!read_entry(memory_.request, work_.item_at[item], &entry_)) return false;
    if (entry_.poster.empty() && !read_poster()) return false;
    releases_ = entry_.releases();
    if (entry_.has(flag_settles)) {
      if (!read_settlement(work_.settlements, work_.item_settlement[item], &settlement_, &entry_.moves)) return false;
    } else {
      settlement_.head = {};
      settlement_.movement_words = {};
      settlement_.held.count = 0;
    }
    first_term_ = work_.item_term[item];
    term_count_ = work_.item_terms[item];
    time_ = work_.item_time[item];
    holds_ = entry_.has(flag_hold);
    day_ = entry_.date != 0 ? entry_.date : *work_.today;
    return first_term_ + term_count_ <= term_keys_max && day_ <= *work_.today && day_ > *work_.locked_through;
  }

  bool read_poster() {
    const size_t at = *work_.poster_at;
    if (at >= memory_.request.size()) return false;
    const size_t words = 1 + ((memory_.request[at] & ~poster_verified) + size_t{3}) / 4;
    if (words > memory_.request.size() - at) return false;
    entry_.poster = memory_.request.subspan(at, words);
    return true;
  }

  bool find_places() {
    const size_t first = used_[of_postings], end = first + moves_.account_count;
    if (end > run_.account_count) return false;
    for (; prefetched_ < std::min(end + prefetch_ahead, run_.account_count); prefetched_ += 1) {
      if (memory_.plain_accounts[prefetched_] == nullptr || memory_.book_accounts[prefetched_] == nullptr) continue;
      prefetch_record(memory_.book_accounts[prefetched_]);
      prefetch_record(memory_.plain_accounts[prefetched_]);
    }
    for (size_t index = 0; index < moves_.account_count; index += 1) {
      Place& place = places_[index];
      place = {memory_.book_accounts[first + index], memory_.plain_accounts[first + index],
               row_of(run_.book_rows[first + index]), row_of(run_.plain_rows[first + index])};
      if (place.account == nullptr || place.plain == nullptr) return false;
      for (size_t other = 0; other < index; other += 1) {
        if (places_[other].account == place.account) return false;
      }
    }
    for (const Line& line : held_) {
      places_[line.debit].debit_held -= line.amount;
      places_[line.credit].credit_held -= line.amount;
    }
    for (const Line& line : moves_.lines) {
      (holds_ ? places_[line.debit].debit_held : places_[line.debit].debit) += line.amount;
      (holds_ ? places_[line.credit].credit_held : places_[line.credit].credit) += line.amount;
    }
    return true;
  }

  // The row's copy of the chart and of the freezes is up to date, and nothing freezes it.
  bool is_usable(const uint32_t* account, uint32_t currency) const {
    return account[account_currency] == currency && account[account_chart_version] == *work_.chart_version &&
           account[account_freezes] == *work_.freezes && account[account_frozen_bytes] == 0 &&
           (account[account_flags] & flag_frozen) == 0;
  }

  static Totals totals_after(const Place& place) {
    return {load(place.plain + debit_pending) + place.debit_held, load(place.plain + debit_posted) + place.debit,
            load(place.plain + credit_pending) + place.credit_held, load(place.plain + credit_posted) + place.credit};
  }

  // An account that ends beyond a limit is unusual, even if the entry moves it back towards that limit. So is one that
  // holds less than the entry releases: its total wraps around, and the twin's assertion names the fault.
  static bool within_limits(const uint32_t* account, const Totals& after) {
    const auto& [debits_held, debits, credits_held, credits] = after;
    if ((debits_held.high | debits.high | credits_held.high | credits.high) >> 61 != 0) return false;
    const bool by_debit = grows_by_debit(account);
    return !is_below(after.available(by_debit), load(account + account_min)) &&
           !is_below(load(account + account_max), after.highest(by_debit));
  }

  // One on a branch is left to the twin, unless the account is known to have none below it.
  bool is_met(const Expectation& expectation) const {
    const auto& [place, flags, words] = expectation;
    if (place >= moves_.account_count) return false;
    const uint32_t* account = places_[place].account;
    const uint64_t term = term_of(account, list_accounts + account[account_currency]);
    const bool by_debit = grows_by_debit(account);
    const Wide available = after_[place].available(by_debit);
    const Wide highest = *work_.all_holds != 0 ? after_[place].highest(by_debit) : available;
    return ((flags & flag_branch) == 0 || work_.lone_terms[term % lone_term_slots] == static_cast<double>(term)) &&
           ((flags & flag_version) == 0 || load_64(account + account_version) == load_64(words + expect_version)) &&
           ((flags & flag_min) == 0 || !is_below(available, load(words + expect_min))) &&
           ((flags & flag_max) == 0 || !is_below(load(words + expect_max), highest));
  }

  [[gnu::cold]] bool report(std::string_view invariant) const {
    work_.broken[invariant.copy(work_.broken, sizeof(work_.broken) - 1)] = 0;
    return false;
  }

  // Before money moves.
  bool check_balanced() const {
    // A bit for each place whose currency has not been added up.
    for (uint64_t left = (uint64_t{1} << moves_.account_count) - 1; left != 0;) {
      const uint32_t currency = places_[std::countr_zero(left)].account[account_currency];
      Wide held = zero, posted = zero;
      for (uint64_t others = left; others != 0; others &= others - 1) {
        const Place& place = places_[std::countr_zero(others)];
        if (place.account[account_currency] != currency) continue;
        if ((place.plain[code_flags_word] & closed_bit) == 0) return report("the accounts of books are closed");
        held += place.debit_held - place.credit_held;
        posted += place.debit - place.credit;
        left ^= others & -others;
      }
      if (held != zero) return report("each currency holds equal debits and credits");
      if (posted != zero) return report("each currency posts equal debits and credits");
    }
    return true;
  }

  // After the transfers have changed the plain accounts, line by line.
  bool check_booked() const {
    for (size_t index = 0; index < moves_.account_count; index += 1) {
      if (std::memcmp(places_[index].plain + debit_pending, &after_[index], sizeof(Totals)) == 0) continue;
      return report("an account has the totals that the rules have judged");
    }
    return true;
  }

  bool fits_request(size_t node_cells) const {
    return used_[of_cells] + record_cells() + node_cells <= work_.room[of_cells] &&
           used_[of_transfers] + transfer_count() <= work_.room[of_transfers] &&
           used_[of_postings] + moves_.account_count <= work_.room[of_postings] &&
           used_[of_reply] + result_words() <= memory_.reply.size();
  }

  bool fits_run() const {
    // Beside those of texts, a record has up to three terms of the book and a deadline.
    const size_t terms = 4 + term_count_ + moves_.account_count;
    return used_[of_cells] + record_cells() <= run_cells_max &&
           used_[of_transfers] + transfer_count() <= run_transfers_max &&
           used_[of_postings] + moves_.account_count <= run_accounts_max &&
           used_[of_terms] + terms <= run_terms_max && booked_ < run_entries_max;
  }

  void write_record() {
    uint32_t* record = work_.cells + used_[of_cells] * cell_words;
    std::fill_n(record + (record_cells() - 1) * cell_words, cell_words, 0);
    std::fill_n(record, head_words, 0);
    record[record_kind] = kind_entry;
    record[record_length] = static_cast<uint32_t>(length());
    record[record_book] = *work_.book;
    record[record_day] = day_;
    store_64(record + record_time, time_);
    store_64(record + record_row, next_row(of_transfers) + held_.count);
    if (entry_.has(flag_settles)) {
      store_64(record + record_target, settlement_.head.hold_row);
      record[record_sequence] = 1;
      record[record_detail] = releases_ ? outcome_released : outcome_settled;
    }
    store_64(record + record_postings_before, next_row(of_postings));
    record[record_postings] = static_cast<uint32_t>(moves_.account_count);
    record[record_content_words] = static_cast<uint32_t>(entry_.content.size());
    uint32_t* next = record + head_words;
    for (const auto& part : {entry_.content, entry_.poster, settlement_.movement_words}) {
      next = std::ranges::copy(part, next).out;
    }
    // Marks are not stored.
    for (const Expectation& each : entry_.expectations()) {
      record[head_words + (each.words - entry_.content.data()) + expect_flags] &= ~flag_branch;
    }
    used_[of_cells] += record_cells();
  }

  void index_record(uint64_t row) {
    work_.times[booked_] = {row, time_};
    const uint64_t book_term = term_first + (uint64_t{*work_.book} << 16);
    IndexEntry* const first = work_.terms + used_[of_terms];
    IndexEntry* next = first;
    *next++ = {row, (book_term + list_records) << day_bits};
    // An index takes each pair of key and row once.
    const auto add = [&](uint64_t term) {
      const auto is_same = [term](const IndexEntry& other) { return other.key >> day_bits == term; };
      if (std::none_of(first, next, is_same)) *next++ = {row, term << day_bits | day_};
    };
    add(book_term + list_entries);
    if (holds_) add(book_term + list_holds);
    for (size_t index = 0; index < term_count_; index += 1) {
      add(term_of(work_.term_keys + (first_term_ + index) * key_words));
    }
    for (size_t index = 0; index < moves_.account_count; index += 1) {
      if (has_line(index)) add(term_of(places_[index].account));
    }
    if (entry_.seconds != 0) {
      const uint64_t deadline = expiry_of(time_, entry_.seconds);
      // A later deadline never comes.
      if (deadline <= INT64_MAX) *next++ = {row, deadline};
      deadline_ = std::min(deadline_, deadline);
    }
    used_[of_terms] += static_cast<size_t>(next - first);
  }

  // The voids of the hold that it settles, then its own lines.
  void write_transfers() {
    size_t back = transfer_count();
    for (size_t index = 0; index < held_.count; index += 1) {
      const Line& line = held_.each[index];
      subtract(places_[line.debit].plain + debit_pending, line.amount);
      subtract(places_[line.credit].plain + credit_pending, line.amount);
      work_.voided_rows[used_[of_transfers]] = static_cast<double>(settlement_.head.first_pending + index);
      write_transfer(line, --back, void_flag, id_at(settlement_.head.hold_time - (held_.count - 1 - index)));
    }
    for (const Line& line : moves_.lines) {
      add(places_[line.debit].plain + (holds_ ? debit_pending : debit_posted), line.amount);
      add(places_[line.credit].plain + (holds_ ? credit_pending : credit_posted), line.amount);
      write_transfer(line, --back, holds_ ? pending_flag : 0, zero);
    }
  }

  // The accounts have their new totals. `back`: the transfers of the entry that follow this one.
  void write_transfer(const Line& line, size_t back, uint32_t flags, const Wide& pending_id) {
    const Place &debit = places_[line.debit], &credit = places_[line.credit];
    const size_t number = used_[of_transfers]++;
    uint32_t* transfer = work_.transfers + number * record_words;
    store(transfer, id_at(time_ - back));
    copy<4>(transfer + debit_word, debit.plain);
    copy<4>(transfer + credit_word, credit.plain);
    store(transfer + amount_word, line.amount);
    store(transfer + pending_id_word, pending_id);
    store(transfer + user_128_word, zero);
    store(transfer + user_64_word, {time_, 0});
    transfer[ledger_word] = credit.plain[ledger_word];
    transfer[code_flags_word] = (flags | (back > 0 ? linked_flag : 0) | both_closed) << 16 | line_code;
    store_64(transfer + timestamp_word, time_ - back);
    uint32_t* balances = work_.balances + number * record_words;
    copy<record_words / 2>(balances, debit.plain + debit_pending);
    copy<record_words / 2>(balances + record_words / 2, credit.plain + debit_pending);
    work_.debit_rows[number] = static_cast<double>(static_cast<int64_t>(debit.plain_row));
    work_.credit_rows[number] = static_cast<double>(static_cast<int64_t>(credit.plain_row));
  }

  // Also writes the account's part of the reply to `moved`.
  void write_posting(size_t index, uint64_t entry_row, uint32_t* moved) {
    const Place& place = places_[index];
    uint32_t* account = place.account;
    const uint64_t row = next_row(of_postings);
    uint32_t* posting = work_.postings + used_[of_postings]++ * record_words;
    const bool opens_day = posts(index) && day_ > account[account_last_day];
    if (opens_day) account[account_last_day] = day_;
    if ((late_ >> index & 1) != 0) store_64(account + account_tree, work_.trees[index]);
    const uint32_t type = account[account_type], position = static_cast<uint32_t>(index);
    posting[posting_day] = day_;
    posting[posting_flags] =
        (posts(index) ? flag_posts : 0) | (opens_day ? flag_opens_day : 0) | type << 8 | position << 16;
    store_64(posting + posting_account, place.row);
    store_64(posting + posting_entry, entry_row);
    store_64(posting + posting_time, time_);
    copy<2>(posting + posting_previous, account + account_posting);
    copy<2>(posting + posting_tree, account + account_tree);
    store(posting + posting_debit, place.debit);
    store(posting + posting_credit, place.credit);
    copy<4>(posting + posting_held, place.plain + (grows_by_debit(account) ? credit_pending : debit_pending));
    copy<4>(posting + posting_debits, place.plain + debit_posted);
    copy<4>(posting + posting_credits, place.plain + credit_posted);
    store_64(account + account_posting, row + 1);
    store_64(account + account_version, time_);
    moved[0] = type | position << place_shift;
    copy<moved_words - 1>(moved + 1, posting + posting_held);
    const auto list = [&](uint64_t number, uint32_t day) {
      work_.posting_terms[used_[of_posting_terms]++] = {row, ((number << 40) + place.row) << day_bits | day};
    };
    list(list_as_recorded, 0);
    if (posts(index)) list(list_by_day, day_);
    if (opens_day) list(list_day_openers, day_);
  }

  Work& work_;
  const Run& run_;
  const RunMemory& memory_;
  size_t used_[of_posting_terms + 1] = {};
  size_t booked_ = 0;
  size_t prefetched_ = 0;
  uint64_t deadline_ = UINT64_MAX;

  EntryView entry_;
  // Empty unless the entry ends a hold.
  Settlement settlement_;
  const Movements& moves_ = entry_.moves;
  const Lines& held_ = settlement_.held;
  Place places_[entry_accounts_max];
  // By place: the totals that the limits have judged.
  Totals after_[entry_accounts_max];
  size_t first_term_ = 0;
  size_t term_count_ = 0;
  uint64_t time_ = 0;
  uint32_t day_ = 0;
  bool holds_ = false;
  bool releases_ = false;
  // A bit for each place.
  uint32_t late_ = 0;
};

// So an entry that was prepared is always booked.
static_assert(head_words + entry_words_max + 1 + poster_bytes / 4 + movement_words_max <= run_cells_max * cell_words);
static_assert(4 + tags_max + entry_accounts_max * name_depth <= run_terms_max);
static_assert(2 * entry_lines_max <= run_transfers_max && entry_accounts_max <= run_accounts_max);

}  // namespace

void find_run(const Work& work, size_t first, size_t end, Run* run) {
  run->first = first;
  run->account_count = 0;
  for (run->end = first; run->end < end && work.state[run->end] == ready; run->end += 1) {
    const size_t account = work.item_account[run->end], count = work.item_places[run->end];
    if (account + count > rows_max || run->account_count + count > run_accounts_max) break;
    for (size_t place = 0; place < count; place += 1, run->account_count += 1) {
      run->book_rows[run->account_count] = work.account_rows[account + place];
      run->plain_rows[run->account_count] = work.plain_rows[account + place];
    }
  }
}

size_t book_entries(Work& work, const Run& run, const RunMemory& memory, bool prepared) {
  Booking booking(work, run, memory);
  *work.must_prepare = 0;
  *work.broken = 0;
  for (size_t item = run.first; item < run.end; item += 1) {
    const bool is_prepared = prepared && item == run.first;
    const Verdict verdict = booking.judge(item, is_prepared);
    if (verdict == Verdict::book && booking.write(is_prepared)) continue;
    if (verdict == Verdict::unusual) work.state[item] = for_twin;
    if (verdict == Verdict::prepare) {
      *work.must_prepare = 1;
      booking.describe_late();
    }
    break;
  }
  return booking.finish();
}

}  // namespace pacioli::books
