// Which pages of a file the kernel keeps in memory, and whether the disk has the same. After a failed write Linux marks
// pages clean: they look durable to every reader, until memory is short or power is lost.
#include "../files.h"

#include <algorithm>
#include <cerrno>
#include <cstdlib>
#include <cstring>
#include <memory>

#include <sys/mman.h>
#include <unistd.h>

#if defined(__linux__)
#include <sys/syscall.h>
#include <sys/vfs.h>
#endif

namespace pacioli {

#if defined(__linux__)
namespace {

// Bytes that are mapped, and asked about, at a time.
constexpr int64_t window_size = int64_t{1} << 30;
// Bytes that are compared at a time; more than the largest page of any supported kernel.
constexpr size_t piece_size = size_t{1} << 20;

struct Free {
  void operator()(void* memory) const { std::free(memory); }
};
using Memory = std::unique_ptr<uint8_t, Free>;

// cachestat(2), since Linux 6.5; older headers do not have it.
constexpr long cachestat_number = 451;
struct CachestatRange {
  uint64_t offset;
  uint64_t length;  // 0: to the end.
};
struct Cachestat {
  uint64_t cached, dirty, writeback, evicted, recently_evicted;
};

// From <linux/magic.h>: file systems that pass a file on to another one, whose pages cachestat does not see.
constexpr uint32_t overlayfs_magic = 0x794c7630;
constexpr uint32_t fuse_magic = 0x65735546;

// Cached bytes, or -1 if cachestat cannot tell. It takes microseconds, where mincore takes a second for 100 GiB.
int64_t cached_by_cachestat(int fd) {
  struct statfs system;
  if (fstatfs(fd, &system) != 0) return -1;
  const uint32_t type = static_cast<uint32_t>(system.f_type);
  if (type == overlayfs_magic || type == fuse_magic) return -1;
  CachestatRange range = {0, 0};
  Cachestat found = {};
  if (syscall(cachestat_number, fd, &range, &found, 0) != 0) return -1;
  return static_cast<int64_t>(found.cached) * sysconf(_SC_PAGESIZE);
}

// Calls visit(at, length, cached) for each stretch of pages that are all cached, or all not, until it returns other
// than 0.
template <class Visit>
int64_t for_each_stretch(int fd, Visit visit) {
  const int64_t size_bytes = file_size(fd);
  if (size_bytes < 0) return size_bytes;
  const int64_t page_bytes = sysconf(_SC_PAGESIZE);
  const Memory present(static_cast<uint8_t*>(std::malloc(window_size / page_bytes)));
  if (present == nullptr) return -ENOMEM;
  for (int64_t at = 0; at < size_bytes; at += window_size) {
    const int64_t length = std::min(window_size, size_bytes - at);
    // Only mapped, never touched: this brings no page into memory.
    void* window = mmap(nullptr, length, PROT_READ, MAP_PRIVATE, fd, at);
    if (window == MAP_FAILED) return -errno;
    const int error = mincore(window, length, present.get()) == 0 ? 0 : -errno;
    munmap(window, length);
    if (error != 0) return error;
    const int64_t pages = (length + page_bytes - 1) / page_bytes;
    for (int64_t first = 0, next; first < pages; first = next) {
      const bool cached = (present.get()[first] & 1) != 0;
      next = first + 1;
      while (next < pages && ((present.get()[next] & 1) != 0) == cached) next += 1;
      const int64_t end = std::min(next * page_bytes, length);
      const int64_t result = visit(at + first * page_bytes, end - first * page_bytes, cached);
      if (result != 0) return result;
    }
  }
  return 0;
}

// Returns the bytes read: fewer than requested only at the end of the file.
ssize_t read_piece(int fd, uint8_t* target, size_t length, int64_t at) {
  for (;;) {
    const ssize_t result = pread(fd, target, length, at);
    if (result >= 0) return result;
    if (errno != EINTR) return -errno;
  }
}

// Whether a direct read of a page that is not cached leaves it cached: then it does not come from the disk.
// 1, 0, or a negative errno; -ENODATA when every page is cached.
int64_t direct_read_caches(int fd, int direct_fd, uint8_t* piece) {
  int64_t probed = -1;
  const int64_t error = for_each_stretch(fd, [&](int64_t at, int64_t, bool cached) -> int64_t {
    if (cached) return 0;
    probed = at;
    return 1;
  });
  if (error < 0) return error;
  if (probed < 0) return -ENODATA;
  const ssize_t moved = read_piece(direct_fd, piece, sysconf(_SC_PAGESIZE), probed);
  if (moved < 0) return moved;
  return for_each_stretch(fd, [&](int64_t at, int64_t length, bool cached) -> int64_t {
    return cached && at <= probed && probed < at + length ? 1 : 0;
  });
}

}  // namespace

int64_t file_cached(int fd) {
  int64_t cached_bytes = cached_by_cachestat(fd);
  if (cached_bytes >= 0) return cached_bytes;
  cached_bytes = 0;
  const int64_t error = for_each_stretch(fd, [&](int64_t, int64_t length, bool cached) -> int64_t {
    if (cached) cached_bytes += length;
    return 0;
  });
  return error < 0 ? error : cached_bytes;
}

int64_t file_cache_differs(int fd, int direct_fd) {
  const auto allocate = [] {
    return Memory(static_cast<uint8_t*>(std::aligned_alloc(piece_size, piece_size)));
  };
  const Memory kept = allocate();
  const Memory stored = allocate();
  if (kept == nullptr || stored == nullptr) return -ENOMEM;
  // btrfs reads through the page cache if the target memory was never touched.
  std::memset(stored.get(), 1, piece_size);
  const int64_t caches = direct_read_caches(fd, direct_fd, stored.get());
  if (caches != 0) return caches < 0 ? caches : -EOPNOTSUPP;
  int64_t differing = 0;
  const int64_t error = for_each_stretch(fd, [&](int64_t from, int64_t length, bool cached) -> int64_t {
    if (!cached) return 0;
    for (int64_t at = from; at < from + length; at += piece_size) {
      const size_t wanted = std::min<int64_t>(piece_size, from + length - at);
      // A direct read wants whole sectors, also where the file ends inside one.
      const size_t whole = (wanted + 4095) / 4096 * 4096;
      const ssize_t there = read_piece(direct_fd, stored.get(), whole, at);
      if (there < 0) return there;
      const ssize_t here = read_piece(fd, kept.get(), whole, at);
      if (here < 0) return here;
      if (here != there || std::memcmp(kept.get(), stored.get(), here) != 0) differing += wanted;
    }
    return 0;
  });
  return error < 0 ? error : differing;
}
#else
int64_t file_cached(int) { return -EOPNOTSUPP; }
int64_t file_cache_differs(int, int) { return -EOPNOTSUPP; }
#endif

}  // namespace pacioli
