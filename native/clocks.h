// The clocks, in nanoseconds.
#pragma once

#include <cstdint>

namespace pacioli {

constexpr uint64_t ns_per_s = 1'000'000'000;

// Goes on while the machine sleeps, as the wall clock does: the two are compared when replicas
// agree on the cluster's time.
uint64_t monotonic_ns();

uint64_t wall_ns();

}  // namespace pacioli
