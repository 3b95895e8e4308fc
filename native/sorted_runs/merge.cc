// A tournament tree (loser tree) over the heads of the inputs: each node keeps the loser of its match. When an input
// advances, its next head replays the matches up to the root, and the winner is the next entry. The outcomes are
// unpredictable, so a match uses arithmetic instead of branches. An exhausted input counts as an entry larger than all
// others.
//
// Most indexes are not random: time-ordered ids, or the entries of one key, come from one input in long streaks. While
// that is so, a streak is compared only with the best other head, and copied whole. The output is the same either way.
#include "merge.h"

#include <algorithm>

#include "../check.h"
#include "entry.h"

namespace pacioli {
namespace {

// Repeated wins after which streaks are sought. Random keys rarely get there.
constexpr unsigned wins_for_streaks = 4;
// Streaks of one entry in a row that are forgiven.
constexpr unsigned misses_max = 2;

template <unsigned words>
struct Head {
  uint64_t parts[words / 2];
  uint64_t ended;
};

template <unsigned words>
class Tournament {
 public:
  Tournament(MergeInput* inputs, unsigned count)
      : inputs_(inputs), leaves_(std::bit_ceil(count)) {
    for (unsigned index = 0; index < leaves_; index += 1) {
      if (index < count) {
        load(index);
      } else {
        heads_[index].ended = 1;
      }
    }
    winner_ = play(1);
  }

  size_t merge(Entry<words>* target, size_t room) {
    size_t written = 0;
    unsigned wins = 0;
    while (written < room && !starved_ && heads_[winner_].ended == 0) {
      const uint32_t winner = winner_;
      MergeInput& input = inputs_[winner];
      if (wins < wins_for_streaks) {
        std::memcpy(target + written, input.at, sizeof(Entry<words>));
        written += 1;
        input.at += words;
        replay();
        wins = (wins + 1) & -static_cast<unsigned>(winner_ == winner);
      } else {
        const size_t count = streak(room - written);
        std::memcpy(target + written, input.at, count * sizeof(Entry<words>));
        written += count;
        input.at += count * words;
        replay();
        wins = count > 1 ? wins_for_streaks + misses_max : wins - 1;
      }
    }
    return written;
  }

 private:
  // The winner's input has advanced.
  void replay() {
    uint32_t winner = winner_;
    load(winner);
    for (unsigned node = (leaves_ + winner) / 2; node > 0; node /= 2) {
      const uint32_t loser = losers_[node];
      const uint32_t change = (loser ^ winner) & -static_cast<uint32_t>(before(loser, winner));
      losers_[node] = loser ^ change;
      winner ^= change;
    }
    winner_ = winner;
  }

  // How many entries of the winner, from 1 to `room`, go before every other head.
  size_t streak(size_t room) const {
    const MergeInput& input = inputs_[winner_];
    const size_t limit = std::min(room, static_cast<size_t>(input.end - input.at) / words);
    if (leaves_ == 1) return limit;
    // The second best can only have lost to the winner.
    unsigned node = (leaves_ + winner_) / 2;
    uint32_t rival = losers_[node];
    for (node /= 2; node > 0; node /= 2) {
      if (before(losers_[node], rival)) rival = losers_[node];
    }
    if (heads_[rival].ended != 0) return limit;
    const auto* entries = reinterpret_cast<const Entry<words>*>(input.at);
    const auto bound = *reinterpret_cast<const Entry<words>*>(inputs_[rival].at);
    // An equal entry ends the streak too. The tournament then decides.
    size_t count = 1;
    while (count < limit && less(entries[count], bound)) count += 1;
    return count;
  }

  void load(unsigned index) {
    const MergeInput& input = inputs_[index];
    if (input.at == input.end) {
      heads_[index].ended = 1;
      starved_ |= input.more;
      return;
    }
    for (unsigned at = 0; at < words / 2; at += 1) {
      heads_[index].parts[at] = load64(input.at + 2 * at);
    }
  }

  // Whether one input's head goes before another's. For equal heads, the earlier input wins.
  bool before(uint32_t one, uint32_t other) const {
    const Head<words>& a = heads_[one];
    const Head<words>& b = heads_[other];
    bool smaller = one < other;
    smaller = (a.parts[0] < b.parts[0]) | ((a.parts[0] == b.parts[0]) & smaller);
    smaller = (a.parts[1] < b.parts[1]) | ((a.parts[1] == b.parts[1]) & smaller);
    if constexpr (words == entry_words_long) {
      smaller = (a.parts[2] < b.parts[2]) | ((a.parts[2] == b.parts[2]) & smaller);
    }
    return (a.ended < b.ended) | ((a.ended == b.ended) & smaller);
  }

  // Plays all matches below a node; returns the winner.
  uint32_t play(unsigned node) {
    if (node >= leaves_) return node - leaves_;
    const uint32_t left = play(2 * node);
    const uint32_t right = play(2 * node + 1);
    const bool left_wins = before(left, right);
    losers_[node] = left_wins ? right : left;
    return left_wins ? left : right;
  }

  MergeInput* const inputs_;
  const unsigned leaves_;
  bool starved_ = false;
  uint32_t winner_ = 0;
  Head<words> heads_[merge_inputs_max] = {};
  uint32_t losers_[merge_inputs_max] = {};
};

template <unsigned words>
size_t merge(MergeInput* inputs, unsigned count, uint32_t* target, size_t room) {
  Tournament<words> tournament(inputs, count);
  return tournament.merge(reinterpret_cast<Entry<words>*>(target), room);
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
