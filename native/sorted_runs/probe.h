// Probing runs for a batch of ids: see src/native/kernels/sorted-runs/kernels.ts.
#pragma once

#include <cstddef>
#include <cstdint>

#include "filter.h"

namespace pacioli {

constexpr unsigned probe_runs_max = 128;
// Per id: two entries to sort with, a hash, one bit per run.
constexpr size_t probe_scratch_words = 18;
// A candidate: index of the id, run, block.
constexpr size_t candidate_words = 3;

// A row of a run's table: a stamp, then the places of the filter's slices.
constexpr size_t slice_row_words = 1 + filter_slices;
constexpr unsigned slice_pieces_max = 128;
// A place is 1 + piece · 2^slice_index_bits + index in the piece.
constexpr unsigned slice_index_bits = 20;

// A run of ids. Fences: the first entry of each block, and the last entry of the run; six words
// each, none for a run without blocks. Table: a row per block, or null if no filter is in memory.
struct ProbeRun {
  const uint32_t* fences;
  uint32_t* table;
  uint32_t blocks;
};

struct SlicePiece {
  const uint32_t* words;
  size_t slices;
};

// The filters in memory. Rows whose filter is used get `stamp`.
struct ProbeFilters {
  const SlicePiece* pieces;
  unsigned piece_count;
  uint32_t seed;
  uint32_t stamp;
};

// Finds the blocks that may hold ids[offsets[0 … count)]. Writes the first `candidates_max`
// candidates, by id, then by run, and returns how many there are.
size_t probe_runs(const uint32_t* ids, const uint32_t* offsets, size_t count, const ProbeRun* runs,
                  unsigned run_count, const ProbeFilters& filters, uint32_t* scratch,
                  uint32_t* candidates, size_t candidates_max);

}  // namespace pacioli
