// Building blocks of a run ahead of time: merges inputs that lie in several parts, block by block,
// and makes the filter of each. See src/native/kernels/sorted-runs/build-task.ts, whose plan this is.
#pragma once

#include <cstddef>
#include <cstdint>

#include "merge.h"

namespace pacioli {

constexpr unsigned build_parts_max = 16;
constexpr unsigned build_outputs_max = 32;

// All positions are word offsets into the respective array. Mirrors the layout in build-task.ts.
struct BuildPlan {
  uint32_t entry_words;
  uint32_t inputs;
  uint32_t outputs;
  // 1: each output has a filter; they are stored consecutively from filter_at.
  uint32_t filtered;
  uint32_t filter_at;
  uint32_t seed;
  // Result: how many outputs have all their entries. An input with more to come may end before.
  uint32_t built;
  // 1: sort the only input, which is unordered and has one part, into the only output.
  uint32_t sort;

  // Parts of an input follow each other: the entries of the second are above those of the first.
  struct Part {
    uint32_t begin;
    uint32_t end;
  };
  struct Input {
    uint32_t parts;
    // 1: more entries follow after these parts.
    uint32_t more;
    Part part[build_parts_max];
  };
  // Where an input's next entry is. At the end of a part: (part, its end).
  struct Place {
    uint32_t part;
    uint32_t at;
  };
  struct Output {
    uint32_t at;
    uint32_t entries;
    // Result, per input: what comes after this output.
    Place next[merge_inputs_max];
  };
  Input input[merge_inputs_max];
  Output output[build_outputs_max];
};
static_assert(sizeof(BuildPlan) == 856 * sizeof(uint32_t), "no padding");

// `inputs` has an array per input. `extra` is where filters go, or scratch memory for as many entries
// as are sorted, or null. The plan was checked.
void build_blocks(BuildPlan& plan, const uint32_t* const* inputs, uint32_t* target,
                  uint32_t* extra);

}  // namespace pacioli
