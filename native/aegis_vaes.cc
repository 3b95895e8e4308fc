// Checksums of several pieces with the VAES instructions of x86-64: two lanes with AVX2, four with AVX-512. The
// algorithm is in aegis_lanes.h. The target attribute is on the functions, so that the rest of the addon runs on any
// CPU of the architecture.
#include <algorithm>
#include <cstring>

#include "aegis_tables.h"
#include "x86_features.h"

#if defined(__x86_64__)

#include <immintrin.h>

namespace pacioli {
namespace {

constexpr size_t cache_line_size = 64;
constexpr size_t prefetch_distance = 2048;

namespace avx2 {
#define PACIOLI_VAES __attribute__((target("aes,vaes,avx2")))

using Lanes = __m256i;
constexpr size_t lane_count = 2;

PACIOLI_VAES inline Lanes round(Lanes in, Lanes key) { return _mm256_aesenc_epi128(in, key); }

PACIOLI_VAES inline Lanes broadcast(const void* block) {
  return _mm256_broadcastsi128_si256(_mm_loadu_si128(static_cast<const __m128i*>(block)));
}

PACIOLI_VAES inline __m256i load_chunk(const uint8_t* from) {
  return _mm256_loadu_si256(reinterpret_cast<const __m256i*>(from));
}

// `a` gets the first half of each piece's chunk, `b` the second.
PACIOLI_VAES inline void load_chunks(const uint8_t* const* pieces, size_t at, Lanes* a, Lanes* b) {
  const Lanes first = load_chunk(pieces[0] + at);
  const Lanes second = load_chunk(pieces[1] + at);
  *a = _mm256_permute2x128_si256(first, second, 0x20);
  *b = _mm256_permute2x128_si256(first, second, 0x31);
}

#include "aegis_lanes.h"
#undef PACIOLI_VAES
}  // namespace avx2

namespace avx512 {
#define PACIOLI_VAES __attribute__((target("aes,vaes,avx512f")))

using Lanes = __m512i;
constexpr size_t lane_count = 4;

// The intrinsics below have a mask that selects everything: without one, GCC 12 warns about its own header.

PACIOLI_VAES inline Lanes round(Lanes in, Lanes key) { return _mm512_aesenc_epi128(in, key); }

PACIOLI_VAES inline Lanes broadcast(const void* block) {
  return _mm512_maskz_broadcast_i32x4(0xffff, _mm_loadu_si128(static_cast<const __m128i*>(block)));
}

PACIOLI_VAES inline Lanes load_pair(const uint8_t* low, const uint8_t* high) {
  const Lanes half = _mm512_castsi256_si512(avx2::load_chunk(low));
  return _mm512_maskz_inserti64x4(0xff, half, avx2::load_chunk(high), 1);
}

// `a` gets the first half of each piece's chunk, `b` the second.
PACIOLI_VAES inline void load_chunks(const uint8_t* const* pieces, size_t at, Lanes* a, Lanes* b) {
  const Lanes first = load_pair(pieces[0] + at, pieces[1] + at);
  const Lanes second = load_pair(pieces[2] + at, pieces[3] + at);
  *a = _mm512_maskz_shuffle_i64x2(0xff, first, second, 0x88);
  *b = _mm512_maskz_shuffle_i64x2(0xff, first, second, 0xdd);
}

#include "aegis_lanes.h"
#undef PACIOLI_VAES
}  // namespace avx512

}  // namespace

PiecesFunction checksum_pieces_avx2() {
  return x86_features().vaes && x86_features().avx2 ? avx2::compute_pieces : nullptr;
}

PiecesFunction checksum_pieces_avx512() {
  return x86_features().vaes && x86_features().avx512 ? avx512::compute_pieces : nullptr;
}

}  // namespace pacioli

#else

namespace pacioli {
PiecesFunction checksum_pieces_avx2() { return nullptr; }
PiecesFunction checksum_pieces_avx512() { return nullptr; }
}  // namespace pacioli

#endif
