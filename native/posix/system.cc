// system.h and clocks.h on Linux and macOS.
#include "../system.h"

#include <algorithm>
#include <csignal>
#include <ctime>

#include <dlfcn.h>
#include <sys/mman.h>
#include <unistd.h>

#include "../check.h"
#include "../clocks.h"

namespace pacioli {
namespace {

#if !defined(MAP_NORESERVE)
#define MAP_NORESERVE 0
#endif

#if defined(__APPLE__)
// Keeps the addon loaded after the last worker thread that uses it has ended, as `-z nodelete` does on Linux.
[[gnu::constructor]] void pin_addon() {
  Dl_info addon;
  if (dladdr(reinterpret_cast<void*>(&pin_addon), &addon) == 0) return;
  dlopen(addon.dli_fname, RTLD_NOW | RTLD_NOLOAD | RTLD_NODELETE);
}
#endif

uint8_t* map(size_t size_bytes, int flags) {
  void* base = mmap(nullptr, size_bytes, PROT_READ | PROT_WRITE,
                    MAP_PRIVATE | MAP_ANONYMOUS | flags, -1, 0);
  if (base == MAP_FAILED) return nullptr;
#if defined(MADV_DONTFORK)
  // A fork while a device writes into a page would give the page to the child and a stale copy to
  // this process (Linux before 5.19). Children run another program at once and miss nothing.
  static_cast<void>(madvise(base, size_bytes, MADV_DONTFORK));
#endif
  return static_cast<uint8_t*>(base);
}

// Huge pages need an aligned range, so more is mapped and both ends are unmapped.
uint8_t* map_large(size_t size_bytes) {
  const size_t mapped_bytes = size_bytes + huge_page_size;
  uint8_t* mapped = map(mapped_bytes, MAP_NORESERVE);
  if (mapped == nullptr) return nullptr;
  const size_t misaligned = reinterpret_cast<uintptr_t>(mapped) % huge_page_size;
  const size_t before = misaligned == 0 ? 0 : huge_page_size - misaligned;
  const size_t after = mapped_bytes - before - size_bytes;
  if (before > 0) CHECK(munmap(mapped, before) == 0);
  if (after > 0) CHECK(munmap(mapped + before + size_bytes, after) == 0);
#if defined(MADV_HUGEPAGE)
  // Advice: a kernel without huge pages refuses it and the memory works all the same.
  static_cast<void>(madvise(mapped + before, size_bytes, MADV_HUGEPAGE));
#endif
  return mapped + before;
}

uint64_t clock_ns(clockid_t clock) {
  timespec now;
  CHECK(clock_gettime(clock, &now) == 0);
  return static_cast<uint64_t>(now.tv_sec) * ns_per_s + static_cast<uint64_t>(now.tv_nsec);
}

}  // namespace

size_t system_page_size() {
  const int64_t size_bytes = sysconf(_SC_PAGESIZE);
  CHECK(size_bytes > 0);
  return std::max(static_cast<size_t>(size_bytes), page_size);
}

uint8_t* pages_map(size_t size_bytes, bool large) {
  return large ? map_large(size_bytes) : map(size_bytes, 0);
}

bool pages_claim(uint8_t*, size_t) { return true; }

void pages_unmap(uint8_t* base, size_t size_bytes) { CHECK(munmap(base, size_bytes) == 0); }

void pages_keep_small([[maybe_unused]] uint8_t* base, [[maybe_unused]] size_t size_bytes) {
#if defined(MADV_NOHUGEPAGE)
  static_cast<void>(madvise(base, size_bytes, MADV_NOHUGEPAGE));
#endif
}

void pages_discard(uint8_t* base, size_t size_bytes) {
#if defined(__APPLE__)
  // MADV_DONTNEED would keep the content, and only offer the pages for swapping.
  static_cast<void>(madvise(base, size_bytes, MADV_FREE));
#else
  static_cast<void>(madvise(base, size_bytes, MADV_DONTNEED));
#endif
}

bool thread_start(pthread_t* thread, void* (*body)(void*), void* argument) {
  // The usual size with glibc, which the tests have. musl would give 128 KiB, and macOS 512 KiB.
  constexpr size_t stack_size = 8 * 1024 * 1024;
  pthread_attr_t attributes;
  CHECK(pthread_attr_init(&attributes) == 0);
  CHECK(pthread_attr_setstacksize(&attributes, stack_size) == 0);
  sigset_t all;
  sigset_t before;
  sigfillset(&all);
  CHECK(pthread_sigmask(SIG_SETMASK, &all, &before) == 0);
  const int error = pthread_create(thread, &attributes, body, argument);
  CHECK(pthread_sigmask(SIG_SETMASK, &before, nullptr) == 0);
  CHECK(pthread_attr_destroy(&attributes) == 0);
  return error == 0;
}

void* program_function(const char* name) { return dlsym(RTLD_DEFAULT, name); }

uint64_t monotonic_ns() {
#if defined(__linux__)
  return clock_ns(CLOCK_BOOTTIME);
#else
  return clock_ns(CLOCK_MONOTONIC);
#endif
}

uint64_t wall_ns() { return clock_ns(CLOCK_REALTIME); }

}  // namespace pacioli
