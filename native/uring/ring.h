// One io_uring, driven by descriptors in memory that is shared with JavaScript.
//
// Invariants: a slot is owned by JavaScript, queued, or owned by the kernel; the kernel holds at most one operation per
// slot; a buffer is pinned while a kernel operation refers to it, from the translation of its descriptor until its
// completion was copied out.
#pragma once

#include <cstdint>
#include <memory>
#include <vector>

#include "../layout.h"
#include "../memory.h"
#include "polling.h"
#include "uring_queue.h"

namespace pacioli {

struct RingOptions {
  // Size of the kernel's submission ring. A power of two.
  uint32_t entries = 256;
  // Maximum operations in flight. A power of two.
  uint32_t slots = 4096;
  // Maximum completions copied out per call.
  uint32_t completions_max = 1024;
  // For tests: as an older kernel would.
  RingLevel level = RingLevel::newest;
  // How long a wait for file writes polls for completions before it sleeps. Microseconds.
  uint32_t poll_us = 0;
};

class Ring {
 public:
  static constexpr uint32_t files_max = 16;

  // Whether `create` may be called with these options.
  static bool takes(const RingOptions& options);

  // Returns 0, or a negative errno with which the kernel refused.
  static int create(const RingOptions& options, BufferRegistry& buffers,
                    std::unique_ptr<Ring>* out);
  ~Ring();
  Ring(const Ring&) = delete;
  Ring& operator=(const Ring&) = delete;

  // Submits what is queued, waits up to `wait_ms` for a first completion (not at all for 0) and
  // copies completions out. Returns their number, or a negative errno after which the ring must
  // not be used: completions may have been lost.
  int enter(uint32_t wait_ms);

  // Registers `fd` at `index`; -1 unregisters the file there. The kernel keeps the file open until then, or until the
  // ring ends. Returns a negative errno on failure; operations also work without registration.
  int register_file(uint32_t index, int fd);
  // From now on, a wait also ends when `fd` is readable.
  void set_wake_fd(int fd);
  // The kernel adds to this eventfd when completions are there to be reaped.
  int register_eventfd(int fd);

  Descriptor& descriptor(uint32_t slot);
  const RingOptions& options() const { return options_; }
  const UringQueue& queue() const { return queue_; }
  // The kernel's ring is smaller than requested, because locked memory is limited.
  bool shrunk() const { return shrunk_; }
  uint32_t in_kernel() const { return control_->in_kernel; }

  // Shared memory, as buffers of the registry.
  uint32_t descriptors_id() const { return descriptors_id_; }
  uint32_t pending_id() const { return pending_id_; }
  uint32_t completions_id() const { return completions_id_; }
  uint32_t control_id() const { return control_id_; }

 private:
  struct Slot {
    uint64_t taken_ns;
    uint32_t buffer_id;
    bool in_kernel;
  };

  // Adapts the ring to the `Source` interface of Polling.
  struct PollSource;

  Ring(const RingOptions& options, BufferRegistry& buffers);
  int open();
  int open_queue(uint32_t entries, uint32_t completions);
  uint8_t* allocate_shared(size_t size_bytes, uint32_t* id);
  void fill();
  void translate(uint32_t slot);
  uint8_t* buffer_range(const Descriptor& descriptor, Slot& slot);
  void arm_wake();
  int submit(uint32_t wait_ms);
  uint32_t drain();

  const RingOptions options_;
  BufferRegistry& buffers_;
  UringQueue queue_;
  bool shrunk_ = false;
  std::vector<Slot> slots_;
  int wake_fd_ = -1;
  bool wake_armed_ = false;
  // Writes of files that the kernel holds.
  uint32_t writes_ = 0;
  Polling polling_;

  // 0, or why files cannot be registered with this ring.
  int files_error_ = 0;

  uint32_t descriptors_id_ = buffer_none;
  uint32_t pending_id_ = buffer_none;
  uint32_t completions_id_ = buffer_none;
  uint32_t control_id_ = buffer_none;
  Descriptor* descriptors_ = nullptr;
  // Slots to submit, a ring of options_.slots entries between control_->queue_head and tail.
  const uint32_t* pending_ = nullptr;
  CompletionEntry* completions_ = nullptr;
  Control* control_ = nullptr;
};

}  // namespace pacioli
