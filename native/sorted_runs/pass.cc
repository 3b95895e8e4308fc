#include "pass.h"

#include "../check.h"
#include "entry.h"

namespace pacioli {
namespace {

// If rows alternate at random, it is unpredictable which list advances, so both advance without a branch.
template <bool ascending>
int64_t pass(const RowRange& a, const RowRange& b) {
  const auto row = [](const RowRange& range, size_t index) {
    return load64(range.entries + (ascending ? index : range.count - 1 - index) * range.words);
  };
  size_t at = 0;
  size_t bt = 0;
  // While both lists have a next row, that is loaded before the comparison, which then need not wait for memory.
  const ptrdiff_t a_step = ascending ? a.words : -static_cast<ptrdiff_t>(a.words);
  const ptrdiff_t b_step = ascending ? b.words : -static_cast<ptrdiff_t>(b.words);
  const uint32_t* a_entry = a.entries + (ascending ? 0 : a.count - 1) * a.words;
  const uint32_t* b_entry = b.entries + (ascending ? 0 : b.count - 1) * b.words;
  uint64_t a_row = row(a, 0);
  uint64_t b_row = row(b, 0);
  while (at + 1 < a.count && bt + 1 < b.count && a_row != b_row) {
    const uint64_t a_next = load64(a_entry + a_step);
    const uint64_t b_next = load64(b_entry + b_step);
    const uint64_t a_moves = -static_cast<uint64_t>((a_row < b_row) == ascending);
    a_row ^= (a_row ^ a_next) & a_moves;
    b_row ^= (b_row ^ b_next) & ~a_moves;
    a_entry += a_step & static_cast<ptrdiff_t>(a_moves);
    b_entry += b_step & static_cast<ptrdiff_t>(~a_moves);
    at += a_moves & 1;
    bt += ~a_moves & 1;
  }
  while (at < a.count && bt < b.count) {
    const uint64_t first = row(a, at);
    const uint64_t second = row(b, bt);
    if (first == second) return static_cast<int64_t>(first);
    const size_t behind = (first < second) == ascending ? 1 : 0;
    at += behind;
    bt += 1 - behind;
  }
  const uint64_t last = at == a.count ? row(a, at - 1) : row(b, bt - 1);
  return static_cast<int64_t>(ascending ? last + 1 : last - 1);
}

}  // namespace

int64_t pass_rows(const RowRange& a, const RowRange& b, bool ascending) {
  CHECK(a.count > 0);
  CHECK(b.count > 0);
  return ascending ? pass<true>(a, b) : pass<false>(a, b);
}

}  // namespace pacioli
