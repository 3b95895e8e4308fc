// system.h and clocks.h on Windows. Threads come from the winpthreads of MinGW-w64, which is linked statically.
#include "../system.h"

#include <windows.h>

#include "../check.h"
#include "../clocks.h"

namespace pacioli {
namespace {

// Keeps the addon loaded after the last worker thread that uses it has ended, as `-z nodelete` does on Linux.
[[gnu::constructor]] void pin_addon() {
  static const wchar_t inside = 0;
  HMODULE addon;
  CHECK(GetModuleHandleExW(GET_MODULE_HANDLE_EX_FLAG_FROM_ADDRESS | GET_MODULE_HANDLE_EX_FLAG_PIN,
                           &inside, &addon));
}

}  // namespace

size_t system_page_size() { return page_size; }

uint8_t* pages_map(size_t size_bytes, bool) {
  return static_cast<uint8_t*>(VirtualAlloc(nullptr, size_bytes, MEM_RESERVE, PAGE_READWRITE));
}

// The pages take memory only when touched, but count against the machine's commit limit from now on.
bool pages_claim(uint8_t* base, size_t size_bytes) {
  return VirtualAlloc(base, size_bytes, MEM_COMMIT, PAGE_READWRITE) != nullptr;
}

void pages_unmap(uint8_t* base, size_t) { CHECK(VirtualFree(base, 0, MEM_RELEASE)); }

void pages_keep_small(uint8_t*, size_t) {}

void pages_discard(uint8_t* base, size_t size_bytes) {
  if (VirtualAlloc(base, size_bytes, MEM_RESET, PAGE_READWRITE) == nullptr) return;
  // Unlocking pages that are not locked takes them out of the working set.
  VirtualUnlock(base, size_bytes);
}

bool thread_start(pthread_t* thread, void* (*body)(void*), void* argument) {
  return pthread_create(thread, nullptr, body, argument) == 0;
}

// Only the native TLS engine asks, and it is not tested on Windows. Without it, node:tls is used.
void* program_function(const char*) { return nullptr; }

uint64_t monotonic_ns() {
  LARGE_INTEGER counter, frequency;
  CHECK(QueryPerformanceCounter(&counter));
  CHECK(QueryPerformanceFrequency(&frequency));
  const uint64_t ticks = counter.QuadPart, per_s = frequency.QuadPart;
  return ticks / per_s * ns_per_s + ticks % per_s * ns_per_s / per_s;
}

uint64_t wall_ns() {
  // Windows counts ticks of 100 ns from the year 1601.
  constexpr uint64_t ticks_to_1970 = 116'444'736'000'000'000;
  FILETIME now;
  GetSystemTimePreciseAsFileTime(&now);
  return ((uint64_t{now.dwHighDateTime} << 32 | now.dwLowDateTime) - ticks_to_1970) * 100;
}

}  // namespace pacioli
