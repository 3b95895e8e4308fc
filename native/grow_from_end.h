// Grows a file on systems that allocate from the file's physical end, as macOS does: with F_PEOFPOSMODE, fcntl(2) takes
// the length to add. The system calls are injected, so that this can be tested on other systems.
#pragma once

#include <cstdint>

namespace pacioli {

// `Calls` has int64_t size(), int allocate(int64_t more) and int truncate(int64_t size). They return a negative errno
// on failure, otherwise the size or 0. A file that is already large enough is not changed.
template <class Calls>
int grow_from_end(Calls& calls, int64_t size_bytes) {
  const int64_t size = calls.size();
  if (size < 0) return static_cast<int>(size);
  if (size >= size_bytes) return 0;
  if (const int error = calls.allocate(size_bytes - size)) return error;
  return calls.truncate(size_bytes);
}

}  // namespace pacioli
