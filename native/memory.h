// Page-aligned memory, known by number. JavaScript names a buffer by its id when it describes an
// operation; the ring looks up base and size here, so that no address comes from JavaScript.
//
// Invariants: a buffer that the kernel may still touch is pinned and never unmapped; an id is
// given out again only after its buffer was freed.
#pragma once

#include <cstddef>
#include <cstdint>
#include <vector>

#include "system.h"

namespace pacioli {

constexpr uint32_t buffer_none = 0xffff'ffff;

class BufferRegistry {
 public:
  // system_page: for tests, which pretend that the kernel has larger pages.
  explicit BufferRegistry(size_t system_page = system_page_size()) : system_page_(system_page) {}
  BufferRegistry(const BufferRegistry&) = delete;
  BufferRegistry& operator=(const BufferRegistry&) = delete;

  // Zeroed memory, its size rounded up to pages of the kernel. `large` advises huge pages and commits pages only as
  // they are touched. Returns buffer_none if the allocation fails.
  uint32_t allocate(size_t size_bytes, bool large);

  // The same without a claim on its pages: see system.h.
  uint32_t reserve(size_t size_bytes, bool large);

  // Unmaps a buffer; a pinned buffer is unmapped when its last pin is released. If that never happens, it stays mapped:
  // a leak is better than the kernel writing into memory that has been reused.
  void free(uint32_t id);

  bool contains(uint32_t id) const { return id < buffers_.size() && buffers_[id].base != nullptr; }
  uint8_t* base(uint32_t id) const;
  size_t size_bytes(uint32_t id) const;

  // Commits pages by touching them. Any thread may touch pages that another one uses, because the content does not
  // change. The caller must keep the buffer pinned meanwhile.
  static void touch(uint8_t* base, size_t size_bytes);

  // Returns pages of a buffer to the system. Their content is lost, but they can be used again. With larger kernel
  // pages, only fully covered pages are discarded, because the kernel would drop the rest of a page too. The affected
  // memory uses no huge pages from then on, because each would be committed again as a whole.
  void discard(uint32_t id, size_t at, size_t size_bytes);

  void pin(uint32_t id);
  void unpin(uint32_t id);

 private:
  struct Buffer {
    uint8_t* base;
    size_t size_bytes;
    uint32_t pins;
    // The owner has freed it.
    bool freed;
    // Per huge page: whether small pages were requested. Empty until something is discarded.
    std::vector<bool> small_pages;
  };

  void unmap(uint32_t id);

  const size_t system_page_;
  std::vector<Buffer> buffers_;
  std::vector<uint32_t> ids_free_;
};

}  // namespace pacioli
