// SHA-256 of many short texts. A processor with SHA instructions takes them one by one. Any other takes eight at once,
// one in each lane of its vectors.
#pragma once

#include <cstddef>
#include <cstdint>
#include <span>

namespace pacioli {

constexpr size_t sha_lanes = 8;
constexpr size_t sha_block_bytes = 64;

// One block for each of several independent hashes. Lanes that are not in use may be read and changed.
struct ShaLanes {
  uint32_t states[sha_lanes][8];
  uint8_t blocks[sha_lanes][sha_block_bytes];
};

struct ShaVariant {
  const char* name;
  // Compresses the blocks of the first `count` lanes into their states.
  void (*compress)(ShaLanes& lanes, size_t count);
};

// Those that this processor can run, fastest first. The last is portable.
std::span<const ShaVariant> sha_variants();

// Computes the unique keys of texts, as `TextHash` of src/ledger/books/keys.ts does.
class TextKeys {
 public:
  explicit TextKeys(uint32_t book, const ShaVariant& variant = sha_variants().front())
      : book_(book), compress_(variant.compress) {}

  // The four words at `key` are written by `finish` at the latest. `currency` is added to the first.
  void add(uint32_t domain, const uint8_t* text, size_t length, uint32_t* key, uint32_t currency = 0);
  void finish();

 private:
  struct Job {
    const uint8_t* text;
    size_t length;
    // Bytes of the padded message up to the end of the lane's block.
    size_t done;
    uint32_t* key;
    uint32_t domain;
    uint32_t currency;
  };

  void load_block(size_t lane);
  void step();

  uint32_t book_;
  void (*compress_)(ShaLanes&, size_t);
  size_t count_ = 0;
  Job jobs_[sha_lanes];
  ShaLanes lanes_{};
};

}  // namespace pacioli
