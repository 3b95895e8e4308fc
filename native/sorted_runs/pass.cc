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
