// Pages, threads and symbols. With files.h and clocks.h, this is all that the addon needs from a system apart from
// io_uring. posix/ and windows/ implement the three headers, and a build takes one of these folders.
#pragma once

#include <cstddef>
#include <cstdint>

#include <pthread.h>

namespace pacioli {

constexpr size_t page_size = 4096;
constexpr size_t huge_page_size = 2 * 1024 * 1024;

// The kernel's page size: 4 KiB on x86, up to 64 KiB elsewhere. The ranges below are multiples of it.
size_t system_page_size();

// Addresses for zeroed pages, or null. `large` advises huge pages. A page must be claimed before its first use.
uint8_t* pages_map(size_t size_bytes, bool large);
// Returns false if the system cannot promise that much memory. Claiming a page again keeps its content.
bool pages_claim(uint8_t* base, size_t size_bytes);
void pages_unmap(uint8_t* base, size_t size_bytes);

// Both are advice: if the system refuses, more memory stays in use. Discarded pages have arbitrary content.
void pages_keep_small(uint8_t* base, size_t size_bytes);
void pages_discard(uint8_t* base, size_t size_bytes);

// Starts a thread that handles no signals.
bool thread_start(pthread_t* thread, void* (*body)(void*), void* argument);

// A function that the running program exports, or null.
void* program_function(const char* name);

}  // namespace pacioli
