// The totals of an account or a sum, and the limits on them. Twins: amounts.ts, shared/sums.ts and shared/limits.ts.
#pragma once

#include <algorithm>

#include "run_output.h"

namespace pacioli::books {

inline Wide& operator+=(Wide& sum, const Wide& more) { return sum = sum + more; }
inline Wide& operator-=(Wide& sum, const Wide& less) { return sum = sum - less; }

inline bool is_below(const Wide& a, const Wide& b) {
  return a.high != b.high ? static_cast<int64_t>(a.high) < static_cast<int64_t>(b.high) : a.low < b.low;
}

// As they lie in a plain account.
struct Totals {
  Wide debits_held{}, debits{}, credits_held{}, credits{};

  Wide posted(bool by_debit) const { return by_debit ? debits - credits : credits - debits; }
  Wide available(bool by_debit) const { return posted(by_debit) - (by_debit ? credits_held : debits_held); }
  Wide highest(bool by_debit) const { return posted(by_debit) + (by_debit ? debits_held : credits_held); }

  bool are_within(bool by_debit, const uint32_t* min, const uint32_t* max) const {
    return !is_below(available(by_debit), load(min)) && !is_below(load(max), highest(by_debit));
  }

  Totals operator+(const Totals& more) const {
    return {debits_held + more.debits_held, debits + more.debits, credits_held + more.credits_held,
            credits + more.credits};
  }
};
static_assert(sizeof(Totals) == 4 * (credit_posted + 4 - debit_pending));

// The sums that the accounts of one entry have joined, as they would be after it.
class EntrySums {
 public:
  void clear() { count_ = 0; }

  // Returns false if a figure of the sum is so large that 128 bits may not hold it.
  bool add(uint32_t* row, const Totals& change) {
    Sum* sum = std::find_if(sums_, sums_ + count_, [row](const Sum& each) { return each.row == row; });
    if (sum == sums_ + count_) {
      for (const uint32_t figure : {sum_net, sum_debits_held, sum_credits_held}) {
        if (!is_small(row + figure)) return false;
      }
      *sum = {row, load(row + sum_net), load(row + sum_debits_held), load(row + sum_credits_held)};
      count_ += 1;
    }
    sum->net += change.debits - change.credits;
    sum->debits_held += change.debits_held;
    sum->credits_held += change.credits_held;
    return true;
  }

  bool are_within_limits() const {
    return std::all_of(sums_, sums_ + count_, [](const Sum& sum) {
      const Totals totals{sum.debits_held, sum.net, sum.credits_held, zero};
      return totals.are_within((sum.row[sum_flags] & flag_by_debit) != 0, sum.row + sum_min, sum.row + sum_max);
    });
  }

  void write(uint64_t time) const {
    for (const Sum& sum : std::span(sums_, count_)) {
      store_64(sum.row + sum_version, time);
      store_figure(sum.row + sum_net, sum.net);
      store_figure(sum.row + sum_debits_held, sum.debits_held);
      store_figure(sum.row + sum_credits_held, sum.credits_held);
    }
  }

 private:
  struct Sum {
    uint32_t* row;
    Wide net, debits_held, credits_held;
  };

  // A figure is signed, and has five words.
  static bool is_small(const uint32_t* figure) {
    const int64_t upper = static_cast<int64_t>(load_64(figure + 3)) >> 27;
    return upper == 0 || upper == -1;
  }

  static void store_figure(uint32_t* figure, const Wide& value) {
    store(figure, value);
    figure[4] = is_below(value, zero) ? UINT32_MAX : 0;
  }

  Sum sums_[entry_accounts_max * shared_depths];
  size_t count_ = 0;
};

}  // namespace pacioli::books
