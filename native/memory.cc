#include "memory.h"

#include <algorithm>

#include "check.h"

namespace pacioli {

uint32_t BufferRegistry::allocate(size_t size_bytes, bool large) {
  const uint32_t id = reserve(size_bytes, large);
  if (id == buffer_none || pages_claim(buffers_[id].base, buffers_[id].size_bytes)) return id;
  free(id);
  return buffer_none;
}

uint32_t BufferRegistry::reserve(size_t size_bytes, bool large) {
  CHECK(size_bytes > 0);
  if (size_bytes > SIZE_MAX / 2) return buffer_none;
  const size_t rounded = (size_bytes + system_page_ - 1) / system_page_ * system_page_;
  uint8_t* base = pages_map(rounded, large);
  if (base == nullptr) return buffer_none;
  CHECK(reinterpret_cast<uintptr_t>(base) % page_size == 0);

  uint32_t id;
  if (ids_free_.empty()) {
    id = static_cast<uint32_t>(buffers_.size());
    buffers_.push_back({});
  } else {
    id = ids_free_.back();
    ids_free_.pop_back();
  }
  CHECK(buffers_[id].base == nullptr);
  buffers_[id] = {base, rounded, 0, false, {}};
  return id;
}

void BufferRegistry::free(uint32_t id) {
  CHECK(contains(id));
  CHECK(!buffers_[id].freed);
  buffers_[id].freed = true;
  if (buffers_[id].pins == 0) unmap(id);
}

void BufferRegistry::unmap(uint32_t id) {
  pages_unmap(buffers_[id].base, buffers_[id].size_bytes);
  buffers_[id] = {};
  ids_free_.push_back(id);
}

void BufferRegistry::touch(uint8_t* base, size_t size_bytes) {
  // Atomically write back the current value, so that a concurrent write by another thread is not lost. If the exchange
  // fails, that thread has touched the page. Compilers may turn an `or` with 0 into a load, which maps the shared zero
  // page, so the first real write would still fault.
  for (size_t at = 0; at < size_bytes; at += page_size) {
    volatile uint8_t* byte = base + at;
    uint8_t seen = __atomic_load_n(byte, __ATOMIC_RELAXED);
    __atomic_compare_exchange_n(byte, &seen, seen, false, __ATOMIC_RELAXED, __ATOMIC_RELAXED);
  }
}

void BufferRegistry::discard(uint32_t id, size_t at, size_t size_bytes) {
  CHECK(contains(id));
  Buffer& buffer = buffers_[id];
  CHECK(at % page_size == 0 && size_bytes % page_size == 0 && size_bytes > 0);
  CHECK(at <= buffer.size_bytes && size_bytes <= buffer.size_bytes - at);
  // The kernel rounds a length up to its own page size, and would discard the data that follows.
  const size_t from = (at + system_page_ - 1) / system_page_ * system_page_;
  const size_t to = (at + size_bytes) / system_page_ * system_page_;
  if (from >= to) return;
  if (buffer.small_pages.empty()) {
    buffer.small_pages.resize((buffer.size_bytes + huge_page_size - 1) / huge_page_size);
  }
  for (size_t huge = from / huge_page_size; huge * huge_page_size < to; huge += 1) {
    if (buffer.small_pages[huge]) continue;
    buffer.small_pages[huge] = true;
    const size_t first = huge * huge_page_size;
    pages_keep_small(buffer.base + first, std::min(huge_page_size, buffer.size_bytes - first));
  }
  pages_discard(buffer.base + from, to - from);
}

uint8_t* BufferRegistry::base(uint32_t id) const {
  CHECK(contains(id));
  return buffers_[id].base;
}

size_t BufferRegistry::size_bytes(uint32_t id) const {
  CHECK(contains(id));
  return buffers_[id].size_bytes;
}

void BufferRegistry::pin(uint32_t id) {
  CHECK(contains(id));
  buffers_[id].pins += 1;
}

void BufferRegistry::unpin(uint32_t id) {
  CHECK(contains(id));
  CHECK(buffers_[id].pins > 0);
  buffers_[id].pins -= 1;
  if (buffers_[id].pins == 0 && buffers_[id].freed) unmap(id);
}

}  // namespace pacioli
