// Every variant of SHA-256 that this processor has, on texts that end where their memory does.
#include "../ledger/sha256.h"

#include <vector>

#include "../x86_features.h"
#include "test.h"

namespace pacioli {
namespace {

constexpr size_t lengths = 514;

// The keys of texts of all lengths, in an order that mixes short and long ones.
std::vector<uint32_t> keys_of(const ShaVariant& variant) {
  std::vector<std::vector<uint8_t>> texts(lengths);
  std::vector<uint32_t> keys(4 * lengths);
  TextKeys hashes(0x0102, variant);
  for (size_t index = 0; index < lengths; index += 1) {
    const size_t length = index * 101 % lengths;
    texts[length].resize(length);
    for (size_t at = 0; at < length; at += 1) texts[length][at] = static_cast<uint8_t>(length + 7 * at);
    hashes.add(2, texts[length].data(), length, &keys[4 * length]);
  }
  hashes.finish();
  return keys;
}

TEST(sha_variants_agree, "every variant of SHA-256 gives the keys that another implementation gives") {
  for (const ShaVariant& variant : sha_variants()) {
    std::printf("  SHA-256 with %s\n", variant.name);
    uint64_t sum = 0;
    for (const uint32_t word : keys_of(variant)) sum = sum * 1'000'003 + word;
    // From Python's hashlib.
    EXPECT(sum == 0xc212bb83496701cbU);
  }
}

#if defined(__x86_64__)
TEST(features_agree, "variants are chosen by the features that the compiler's runtime also finds") {
  const X86Features& found = x86_features();
  EXPECT(found.aes == (__builtin_cpu_supports("aes") && __builtin_cpu_supports("avx")));
  EXPECT(found.avx2 == (__builtin_cpu_supports("avx2") != 0));
  EXPECT(found.avx512 == (__builtin_cpu_supports("avx512vl") != 0));
}
#endif

}  // namespace
}  // namespace pacioli
