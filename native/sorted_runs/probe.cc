// The ids are sorted first, so that each run's fences and filters are walked in one direction: the
// next id's fence is the same or one of the next, and filters are fetched ahead page by page. Ids
// in ascending order are sorted after one look; those outside a run are found by two searches and
// cost nothing more.
//
// The order of the fences is trusted for the result, not for memory: whatever the words are, every
// block found is one that the run has. Nor are tables trusted: a place outside the pieces names no slice.
#include "probe.h"

#include <algorithm>

#include "../check.h"
#include "entry.h"
#include "filter.h"
#include "sort.h"

namespace pacioli {
namespace {

using IdEntry = Entry<entry_words_long>;

// Filters prefetched at a time.
constexpr size_t group_size = 512;

Id id_of(const IdEntry& entry) { return load_id(entry.word + row_words); }

Id fence_id(const ProbeRun& run, size_t block) {
  return load_id(run.fences + block * entry_words_long + row_words);
}

// The last block whose first id is not above `id`, given that block `from` qualifies. Uses a galloping search, then a
// binary search.
size_t block_of(const ProbeRun& run, size_t from, const Id& id) {
  size_t low = from;
  size_t step = 1;
  while (low + step < run.blocks && !less(id, fence_id(run, low + step))) {
    low += step;
    step *= 2;
  }
  size_t high = std::min<size_t>(low + step, run.blocks);
  while (high - low > 1) {
    const size_t middle = low + (high - low) / 2;
    if (less(id, fence_id(run, middle))) {
      high = middle;
    } else {
      low = middle;
    }
  }
  return low;
}

// The parts of the scratch memory.
struct Batch {
  IdEntry* sorted;    // The id's index in the call stands where entries have their row.
  FilterHash* hashes; // In the order of `sorted`.
  uint32_t* found;    // In the order of the call: a bit for each run that may hold the id.
};
constexpr size_t found_words = probe_runs_max / 32;
static_assert(probe_scratch_words == 2 * entry_words_long + 2 + found_words);

// Ids of the sorted batch that lie between a run's first and last.
struct Range {
  size_t begin;
  size_t end;
};

Range range_of(const ProbeRun& run, const IdEntry* sorted, size_t count) {
  if (run.blocks == 0) return {0, 0};
  const Id first = fence_id(run, 0);
  const Id last = fence_id(run, run.blocks);
  const IdEntry* end = sorted + count;
  const IdEntry* from = std::partition_point(
      sorted, end, [&](const IdEntry& entry) { return less(id_of(entry), first); });
  const IdEntry* to = std::partition_point(
      from, end, [&](const IdEntry& entry) { return !less(last, id_of(entry)); });
  return {static_cast<size_t>(from - sorted), static_cast<size_t>(to - sorted)};
}

// The slice at a place, or null.
const uint32_t* slice_at(const ProbeFilters& filters, uint32_t place) {
  const uint32_t piece = (place - 1) >> slice_index_bits;
  const size_t index = (place - 1) & ((uint32_t{1} << slice_index_bits) - 1);
  if (piece >= filters.piece_count || index >= filters.pieces[piece].slices) return nullptr;
  return filters.pieces[piece].words + index * slice_words;
}

// An id that no slice has rejected so far.
struct Open {
  size_t index;
  uint32_t* row;
  const uint32_t* pair;
};

// A group of ids goes through the slices together, so that the fetches of each step overlap.
void probe_run(const ProbeRun& run, unsigned number, const ProbeFilters& filters,
               const Batch& batch, const Range& range) {
  const uint32_t bit = uint32_t{1} << (number % 32);
  uint32_t* found = batch.found + number / 32;
  const auto pass = [&](size_t index) {
    found[batch.sorted[index].word[0] * found_words] |= bit;
  };
  if (run.table == nullptr) {
    for (size_t index = range.begin; index < range.end; index += 1) pass(index);
    return;
  }
  Open open[group_size];
  // Puts the id into `open` with its part of a slice. Passes it if the filter ends before that slice.
  const auto fetch = [&](size_t index, uint32_t* row, size_t slice, size_t* size) {
    const uint32_t* words = slice < filter_slices ? slice_at(filters, row[1 + slice]) : nullptr;
    if (words == nullptr) return pass(index);
    const uint32_t* pair = words + batch.hashes[index].word / filter_slices;
    __builtin_prefetch(pair);
    row[0] = filters.stamp;
    open[(*size)++] = {index, row, pair};
  };
  size_t block = 0;
  for (size_t begin = range.begin; begin < range.end; begin += group_size) {
    const size_t end = std::min(begin + group_size, range.end);
    size_t size = 0;
    for (size_t index = begin; index < end; index += 1) {
      block = block_of(run, block, id_of(batch.sorted[index]));
      fetch(index, run.table + block * slice_row_words, 0, &size);
    }
    for (size_t slice = 0; size > 0; slice += 1) {
      const size_t tested = size;
      size = 0;
      for (size_t at = 0; at < tested; at += 1) {
        const Open id = open[at];
        if (!slice_contains(id.pair, slice, batch.hashes[id.index].lanes)) continue;
        fetch(id.index, id.row, slice + 1, &size);
      }
    }
  }
}

// Writes the candidates. Few ids match, so their fences are searched again instead of being stored.
size_t write_candidates(const Batch& batch, const uint32_t* ids, const uint32_t* offsets,
                        size_t count, const ProbeRun* runs, uint32_t* candidates,
                        size_t candidates_max) {
  size_t total = 0;
  for (size_t index = 0; index < count; index += 1) {
    for (size_t word = 0; word < found_words; word += 1) {
      for (uint32_t bits = batch.found[index * found_words + word]; bits != 0; bits &= bits - 1) {
        const size_t number = word * 32 + static_cast<size_t>(std::countr_zero(bits));
        if (total < candidates_max) {
          uint32_t* candidate = candidates + total * candidate_words;
          candidate[0] = static_cast<uint32_t>(index);
          candidate[1] = static_cast<uint32_t>(number);
          candidate[2] =
              static_cast<uint32_t>(block_of(runs[number], 0, load_id(ids + offsets[index])));
        }
        total += 1;
      }
    }
  }
  return total;
}

}  // namespace

size_t probe_runs(const uint32_t* ids, const uint32_t* offsets, size_t count, const ProbeRun* runs,
                  unsigned run_count, const ProbeFilters& filters, uint32_t* scratch,
                  uint32_t* candidates, size_t candidates_max) {
  CHECK(run_count <= probe_runs_max);
  CHECK(count <= UINT32_MAX);
  uint32_t* sort_scratch = scratch + count * entry_words_long;
  uint32_t* hashes = sort_scratch + count * entry_words_long;
  const Batch batch = {reinterpret_cast<IdEntry*>(scratch), reinterpret_cast<FilterHash*>(hashes),
                       hashes + count * 2};
  for (size_t index = 0; index < count; index += 1) {
    uint32_t* entry = batch.sorted[index].word;
    entry[0] = static_cast<uint32_t>(index);
    entry[1] = 0;
    std::memcpy(entry + row_words, ids + offsets[index], sizeof(Id));
  }
  sort_entries(scratch, count, entry_words_long, sort_scratch);

  Range ranges[probe_runs_max];
  Range all = {count, 0};
  for (unsigned number = 0; number < run_count; number += 1) {
    const Range range = range_of(runs[number], batch.sorted, count);
    ranges[number] = range;
    if (range.begin == range.end) continue;
    all.begin = std::min(all.begin, range.begin);
    all.end = std::max(all.end, range.end);
  }
  if (all.begin >= all.end) return 0;
  for (size_t index = all.begin; index < all.end; index += 1) {
    batch.hashes[index] = filter_hash(batch.sorted[index].word + row_words, filters.seed);
  }
  std::fill_n(batch.found, count * found_words, 0u);
  for (unsigned number = 0; number < run_count; number += 1) {
    probe_run(runs[number], number, filters, batch, ranges[number]);
  }
  return write_candidates(batch, ids, offsets, count, runs, candidates, candidates_max);
}

}  // namespace pacioli
