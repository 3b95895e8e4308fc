#include "sha256.h"

#include <algorithm>
#include <cstring>
#include <vector>

#include "../x86_features.h"

#if defined(__x86_64__)
#include <immintrin.h>
#elif defined(__aarch64__)
#include <arm_neon.h>
#if defined(__linux__)
#include <sys/auxv.h>
#endif
#endif

namespace pacioli {
namespace {

constexpr uint32_t first_state[8] = {
    0x6a09e667, 0xbb67ae85, 0x3c6ef372, 0xa54ff53a, 0x510e527f, 0x9b05688c, 0x1f83d9ab, 0x5be0cd19,
};
constexpr uint32_t round_constants[64] = {
    0x428a2f98, 0x71374491, 0xb5c0fbcf, 0xe9b5dba5, 0x3956c25b, 0x59f111f1, 0x923f82a4, 0xab1c5ed5,
    0xd807aa98, 0x12835b01, 0x243185be, 0x550c7dc3, 0x72be5d74, 0x80deb1fe, 0x9bdc06a7, 0xc19bf174,
    0xe49b69c1, 0xefbe4786, 0x0fc19dc6, 0x240ca1cc, 0x2de92c6f, 0x4a7484aa, 0x5cb0a9dc, 0x76f988da,
    0x983e5152, 0xa831c66d, 0xb00327c8, 0xbf597fc7, 0xc6e00bf3, 0xd5a79147, 0x06ca6351, 0x14292967,
    0x27b70a85, 0x2e1b2138, 0x4d2c6dfc, 0x53380d13, 0x650a7354, 0x766a0abb, 0x81c2c92e, 0x92722c85,
    0xa2bfe8a1, 0xa81a664b, 0xc24b8b70, 0xc76c51a3, 0xd192e819, 0xd6990624, 0xf40e3585, 0x106aa070,
    0x19a4c116, 0x1e376c08, 0x2748774c, 0x34b0bcb5, 0x391c0cb3, 0x4ed8aa4a, 0x5b9cca4f, 0x682e6ff3,
    0x748f82ee, 0x78a5636f, 0x84c87814, 0x8cc70208, 0x90befffa, 0xa4506ceb, 0xbef9a3f7, 0xc67178f2,
};

// The book in two bytes, and the domain.
constexpr size_t prefix_bytes = 3;
// A message ends with the byte 0x80, zeros, and its length in eight bytes.
constexpr size_t padding_bytes_min = 9;

using Vector = uint32_t __attribute__((vector_size(4 * sha_lanes)));

// A macro, because how a function takes a vector depends on the instructions that it is compiled for.
#define PACIOLI_ROTATE(x, bits) ((x) >> (bits) | (x) << (32 - (bits)))

// Compiled once for each set of vector instructions.
[[gnu::always_inline]] inline void compress_in_vectors(ShaLanes& lanes) {
  Vector words[16], state[8];
  for (size_t lane = 0; lane < sha_lanes; lane += 1) {
    for (size_t word = 0; word < 16; word += 1) {
      uint32_t value;
      std::memcpy(&value, lanes.blocks[lane] + 4 * word, 4);
      words[word][lane] = __builtin_bswap32(value);
    }
    for (size_t word = 0; word < 8; word += 1) state[word][lane] = lanes.states[lane][word];
  }
  Vector a = state[0], b = state[1], c = state[2], d = state[3];
  Vector e = state[4], f = state[5], g = state[6], h = state[7];
  for (size_t first = 0; first < 64; first += 16) {
#pragma GCC unroll 16
    for (size_t round = 0; round < 16; round += 1) {
      if (first > 0) {
        const Vector x = words[(round + 1) % 16], y = words[(round + 14) % 16];
        words[round] += (PACIOLI_ROTATE(x, 7) ^ PACIOLI_ROTATE(x, 18) ^ x >> 3) + words[(round + 9) % 16] +
                        (PACIOLI_ROTATE(y, 17) ^ PACIOLI_ROTATE(y, 19) ^ y >> 10);
      }
      const Vector one = h + words[round] + round_constants[first + round] + (g ^ (e & (f ^ g))) +
                         (PACIOLI_ROTATE(e, 6) ^ PACIOLI_ROTATE(e, 11) ^ PACIOLI_ROTATE(e, 25));
      const Vector two = (PACIOLI_ROTATE(a, 2) ^ PACIOLI_ROTATE(a, 13) ^ PACIOLI_ROTATE(a, 22)) +
                         (b ^ ((a ^ b) & (b ^ c)));
      h = g, g = f, f = e, e = d + one, d = c, c = b, b = a, a = one + two;
    }
  }
  const Vector sums[8] = {a, b, c, d, e, f, g, h};
  for (size_t lane = 0; lane < sha_lanes; lane += 1) {
    for (size_t word = 0; word < 8; word += 1) lanes.states[lane][word] += sums[word][lane];
  }
}

void compress_portable(ShaLanes& lanes, size_t) { compress_in_vectors(lanes); }

#if defined(__x86_64__)

[[gnu::target("avx2")]] void compress_avx2(ShaLanes& lanes, size_t) { compress_in_vectors(lanes); }

// The vectors are as wide as with AVX2, but a rotation is one instruction.
[[gnu::target("avx512f,avx512vl")]] void compress_avx512(ShaLanes& lanes, size_t) {
  compress_in_vectors(lanes);
}

inline __m128i load_four(const void* from) { return _mm_loadu_si128(static_cast<const __m128i*>(from)); }

[[gnu::target("sha,ssse3")]] void compress_sha_ni(ShaLanes& lanes, size_t count) {
  const __m128i big_endian = _mm_set_epi64x(0x0c0d'0e0f'0809'0a0b, 0x0405'0607'0001'0203);
  for (size_t lane = 0; lane < count; lane += 1) {
    uint32_t* state = lanes.states[lane];
    // The instructions want the first letter of these names in the highest word.
    const __m128i abcd = _mm_shuffle_epi32(load_four(state), 0x1b);
    const __m128i efgh = _mm_shuffle_epi32(load_four(state + 4), 0x1b);
    __m128i abef = _mm_unpackhi_epi64(efgh, abcd), cdgh = _mm_unpacklo_epi64(efgh, abcd);
    __m128i words[4];
#pragma GCC unroll 16
    for (size_t step = 0; step < 16; step += 1) {
      __m128i& next = words[step % 4];
      if (step < 4) {
        next = _mm_shuffle_epi8(load_four(lanes.blocks[lane] + 16 * step), big_endian);
      } else {
        const __m128i last = words[(step + 3) % 4];
        const __m128i part = _mm_sha256msg1_epu32(next, words[(step + 1) % 4]);
        next = _mm_sha256msg2_epu32(_mm_add_epi32(part, _mm_alignr_epi8(last, words[(step + 2) % 4], 4)), last);
      }
      const __m128i input = _mm_add_epi32(next, load_four(round_constants + 4 * step));
      cdgh = _mm_sha256rnds2_epu32(cdgh, abef, input);
      abef = _mm_sha256rnds2_epu32(abef, cdgh, _mm_shuffle_epi32(input, 0x0e));
    }
    const __m128i low = _mm_add_epi32(abcd, _mm_unpackhi_epi64(cdgh, abef));
    const __m128i high = _mm_add_epi32(efgh, _mm_unpacklo_epi64(cdgh, abef));
    _mm_storeu_si128(reinterpret_cast<__m128i*>(state), _mm_shuffle_epi32(low, 0x1b));
    _mm_storeu_si128(reinterpret_cast<__m128i*>(state + 4), _mm_shuffle_epi32(high, 0x1b));
  }
}

std::vector<ShaVariant> variants_of_processor() {
  std::vector<ShaVariant> found;
  if (x86_features().sha) found.push_back({"sha-ni", compress_sha_ni});
  if (x86_features().avx512) found.push_back({"avx512", compress_avx512});
  if (x86_features().avx2) found.push_back({"avx2", compress_avx2});
  return found;
}

#elif defined(__aarch64__)

#if defined(__clang__)
__attribute__((target("sha2")))
#else
__attribute__((target("+crypto")))
#endif
void compress_arm(ShaLanes& lanes, size_t count) {
  for (size_t lane = 0; lane < count; lane += 1) {
    uint32_t* state = lanes.states[lane];
    uint32x4_t abcd = vld1q_u32(state), efgh = vld1q_u32(state + 4);
    uint32x4_t words[4];
#pragma GCC unroll 16
    for (size_t step = 0; step < 16; step += 1) {
      uint32x4_t& next = words[step % 4];
      if (step < 4) {
        next = vreinterpretq_u32_u8(vrev32q_u8(vld1q_u8(lanes.blocks[lane] + 16 * step)));
      } else {
        const uint32x4_t part = vsha256su0q_u32(next, words[(step + 1) % 4]);
        next = vsha256su1q_u32(part, words[(step + 2) % 4], words[(step + 3) % 4]);
      }
      const uint32x4_t input = vaddq_u32(next, vld1q_u32(round_constants + 4 * step));
      const uint32x4_t before = abcd;
      abcd = vsha256hq_u32(abcd, efgh, input);
      efgh = vsha256h2q_u32(efgh, before, input);
    }
    vst1q_u32(state, vaddq_u32(abcd, vld1q_u32(state)));
    vst1q_u32(state + 4, vaddq_u32(efgh, vld1q_u32(state + 4)));
  }
}

std::vector<ShaVariant> variants_of_processor() {
#if defined(__linux__)
  constexpr unsigned long hwcap_sha2 = 1UL << 6;
  if ((getauxval(AT_HWCAP) & hwcap_sha2) == 0) return {};
#endif
  // Every 64-bit Apple CPU has the instructions.
  return {{"armv8-sha2", compress_arm}};
}

#else

std::vector<ShaVariant> variants_of_processor() { return {}; }

#endif

}  // namespace

std::span<const ShaVariant> sha_variants() {
  static const std::vector<ShaVariant> variants = [] {
    std::vector<ShaVariant> found = variants_of_processor();
    found.push_back({"portable", compress_portable});
    return found;
  }();
  return variants;
}

void TextKeys::add(uint32_t domain, const uint8_t* text, size_t length, uint32_t* key, uint32_t currency) {
  while (count_ == sha_lanes) step();
  jobs_[count_] = {text, length, 0, key, domain, currency};
  std::memcpy(lanes_.states[count_], first_state, sizeof(first_state));
  load_block(count_);
  count_ += 1;
}

void TextKeys::finish() {
  while (count_ > 0) step();
}

void TextKeys::load_block(size_t lane) {
  Job& job = jobs_[lane];
  uint8_t* block = lanes_.blocks[lane];
  const size_t begin = job.done, used = prefix_bytes + job.length;
  job.done += sha_block_bytes;
  std::memset(block, 0, sha_block_bytes);
  if (begin == 0) {
    const uint32_t prefix = (book_ & 0xffff) | job.domain << 16;
    std::memcpy(block, &prefix, sizeof(prefix));
  }
  const size_t from = std::max(begin, prefix_bytes), to = std::min(job.done, used);
  if (from < to) std::memcpy(block + (from - begin), job.text + (from - prefix_bytes), to - from);
  if (used >= begin && used < job.done) block[used - begin] = 0x80;
  if (used + padding_bytes_min > job.done) return;
  const uint64_t bits = __builtin_bswap64(8 * uint64_t{used});
  std::memcpy(block + sha_block_bytes - sizeof(bits), &bits, sizeof(bits));
}

// Texts that have further blocks move to the first lanes.
void TextKeys::step() {
  compress_(lanes_, count_);
  size_t kept = 0;
  for (size_t lane = 0; lane < count_; lane += 1) {
    const Job& job = jobs_[lane];
    const uint32_t* state = lanes_.states[lane];
    if (prefix_bytes + job.length + padding_bytes_min <= job.done) {
      job.key[0] = state[0] + job.currency;
      job.key[1] = (state[1] & ~3U) | job.domain;
      job.key[2] = state[2];
      job.key[3] = state[3] | 0x8000'0000;
      continue;
    }
    jobs_[kept] = job;
    std::memmove(lanes_.states[kept], state, sizeof(first_state));
    load_block(kept);
    kept += 1;
  }
  count_ = kept;
}

}  // namespace pacioli
