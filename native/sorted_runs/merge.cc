// A tournament tree (loser tree) over the heads of the inputs: each node keeps the loser of its match. When an input
// advances, its next head replays the matches up to the root, and the winner is the next entry. The outcomes are
// unpredictable, so a match uses arithmetic instead of branches. Each entry's matches depend on those of the entry before,
// so their latency is the cost: a node holds the head itself, not its number, and the winner stays in registers.
//
// Most indexes are not random: time-ordered ids, or the entries of one key, come from one input in long streaks. While
// that is so, a streak is compared only with the best other head, and copied whole. The output is the same either way.
#include "merge.h"

#include <algorithm>

#if defined(__x86_64__)
#include <immintrin.h>
#endif

#include "../check.h"
#include "entry.h"

namespace pacioli {
namespace {

// Repeated wins after which streaks are sought. Random keys rarely get there.
constexpr unsigned wins_for_streaks = 4;
// Streaks of one entry in a row that are forgiven.
constexpr unsigned misses_max = 2;

// Added to the tag of an exhausted input, whose parts are all ones. It then goes after every entry.
constexpr uint64_t ended = merge_inputs_max;

// One integer: the entry's parts, and below them the input's number, so that the earlier input wins a tie.
template <unsigned words>
struct Head {
  uint64_t tag;
  uint64_t parts[words / 2];
};

// Whether a − b − borrow is negative. Compilers do not find the instruction by themselves.
inline bool borrows(uint64_t a, uint64_t b, bool borrow) {
#if defined(__x86_64__)
  unsigned long long difference;
  return _subborrow_u64(borrow, a, b, &difference) != 0;
#else
  return (a < b) | ((a == b) & borrow);
#endif
}

template <unsigned words>
inline bool before(const Head<words>& a, const Head<words>& b) {
  bool smaller = a.tag < b.tag;
  smaller = borrows(a.parts[0], b.parts[0], smaller);
  smaller = borrows(a.parts[1], b.parts[1], smaller);
  if constexpr (words == entry_words_long) smaller = borrows(a.parts[2], b.parts[2], smaller);
  return smaller;
}

inline void swap_masked(uint64_t& a, uint64_t& b, uint64_t mask) {
  uint64_t change = (a ^ b) & mask;
  // Keeps the compiler from moving the words through vector registers, which lengthens each match.
  asm("" : "+r"(change));
  a ^= change;
  b ^= change;
}

// Swaps the two if `loser` goes first.
template <unsigned words>
inline void match(Head<words>& winner, Head<words>& loser) {
  const uint64_t mask = -static_cast<uint64_t>(before(loser, winner));
  swap_masked(winner.tag, loser.tag, mask);
  swap_masked(winner.parts[0], loser.parts[0], mask);
  swap_masked(winner.parts[1], loser.parts[1], mask);
  if constexpr (words == entry_words_long) swap_masked(winner.parts[2], loser.parts[2], mask);
}

// For up to 2^levels inputs.
template <unsigned words, unsigned levels>
class Tournament {
 public:
  Tournament(MergeInput* inputs, unsigned count) : inputs_(inputs), count_(count) {}

  size_t merge(Entry<words>* target, size_t room) {
    size_t written = 0;
    unsigned wins = 0;
    Head<words> winner = play(1);
    while (written < room && !starved_ && winner.tag < ended) {
      const uint64_t index = winner.tag;
      MergeInput& input = inputs_[index];
      if (wins < wins_for_streaks) {
        std::memcpy(target + written, input.at, sizeof(Entry<words>));
        written += 1;
        input.at += words;
        winner = replay(index);
        wins = (wins + 1) & -static_cast<unsigned>(winner.tag == index);
      } else {
        const size_t count = streak(index, room - written);
        std::memcpy(target + written, input.at, count * sizeof(Entry<words>));
        written += count;
        input.at += count * words;
        winner = replay(index);
        wins = count > 1 ? wins_for_streaks + misses_max : wins - 1;
      }
    }
    return written;
  }

 private:
  static constexpr unsigned leaves = 1 << levels;

  // The winner's input has advanced. Returns the next winner.
  [[gnu::always_inline]] Head<words> replay(uint64_t index) {
    Head<words> winner = load(index);
    const uint64_t leaf = leaves + index;
    if constexpr (levels >= 1) match(winner, losers_[leaf >> 1]);
    if constexpr (levels >= 2) match(winner, losers_[leaf >> 2]);
    if constexpr (levels >= 3) match(winner, losers_[leaf >> 3]);
    return winner;
  }

  // How many entries of the winner, from 1 to `room`, go before every other head.
  size_t streak(uint64_t index, size_t room) const {
    const MergeInput& input = inputs_[index];
    const size_t limit = std::min(room, static_cast<size_t>(input.end - input.at) / words);
    if (levels == 0) return limit;
    // The second best can only have lost to the winner.
    uint64_t node = (leaves + index) / 2;
    const Head<words>* rival = &losers_[node];
    for (node /= 2; node > 0; node /= 2) {
      if (before(losers_[node], *rival)) rival = &losers_[node];
    }
    if (rival->tag >= ended) return limit;
    const auto* entries = reinterpret_cast<const Entry<words>*>(input.at);
    const auto bound = *reinterpret_cast<const Entry<words>*>(inputs_[rival->tag].at);
    // An equal entry ends the streak too. The tournament then decides.
    size_t count = 1;
    while (count < limit && less(entries[count], bound)) count += 1;
    return count;
  }

  static Head<words> exhausted(uint64_t index) {
    Head<words> head{index + ended, {}};
    for (uint64_t& part : head.parts) part = UINT64_MAX;
    return head;
  }

  [[gnu::always_inline]] Head<words> load(uint64_t index) {
    const MergeInput& input = inputs_[index];
    if (input.at == input.end) [[unlikely]] {
      starved_ |= input.more;
      return exhausted(index);
    }
    Head<words> head{index, {load64(input.at), load64(input.at + 2)}};
    if constexpr (words == entry_words_long) head.parts[2] = load64(input.at + 4);
    return head;
  }

  // Plays all matches below a node; returns the winner.
  Head<words> play(unsigned node) {
    if (node >= leaves) {
      const unsigned index = node - leaves;
      return index < count_ ? load(index) : exhausted(index);
    }
    Head<words> winner = play(2 * node);
    losers_[node] = play(2 * node + 1);
    match(winner, losers_[node]);
    return winner;
  }

  MergeInput* const inputs_;
  const unsigned count_;
  bool starved_ = false;
  // By node; the root is 1.
  Head<words> losers_[leaves] = {};
};

template <unsigned words>
size_t merge(MergeInput* inputs, unsigned count, uint32_t* target, size_t room) {
  static_assert(merge_inputs_max == 8, "the largest tree has three levels");
  auto* const entries = reinterpret_cast<Entry<words>*>(target);
  if (count == 1) return Tournament<words, 0>(inputs, count).merge(entries, room);
  if (count == 2) return Tournament<words, 1>(inputs, count).merge(entries, room);
  if (count <= 4) return Tournament<words, 2>(inputs, count).merge(entries, room);
  return Tournament<words, 3>(inputs, count).merge(entries, room);
}

}  // namespace

size_t merge_entries(MergeInput* inputs, unsigned count, unsigned words, uint32_t* target,
                     size_t room) {
  CHECK(count > 0 && count <= merge_inputs_max);
  CHECK(words == entry_words_short || words == entry_words_long);
  for (unsigned index = 0; index < count; index += 1) {
    CHECK(inputs[index].at <= inputs[index].end);
    CHECK((inputs[index].end - inputs[index].at) % words == 0);
  }
  return words == entry_words_short ? merge<entry_words_short>(inputs, count, target, room)
                                    : merge<entry_words_long>(inputs, count, target, room);
}

}  // namespace pacioli
