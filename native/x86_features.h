// The optional instructions of this x86-64 processor. A feature counts only if the operating system also saves its
// registers. __builtin_cpu_supports would need a runtime library that the cross-compiler lacks.
#pragma once

#if defined(__x86_64__)

#include <cpuid.h>

namespace pacioli {

struct X86Features {
  // With AVX.
  bool aes;
  bool vaes;
  // With SSSE3.
  bool sha;
  bool avx2;
  // The foundation, and its forms for shorter vectors.
  bool avx512;
};

inline X86Features read_x86_features() {
  unsigned unused, basic = 0, extended_b = 0, extended_c = 0, saved = 0;
  __get_cpuid(1, &unused, &unused, &basic, &unused);
  __get_cpuid_count(7, 0, &unused, &extended_b, &extended_c, &unused);
  const auto has = [](unsigned bits, unsigned all) { return (bits & all) == all; };
  if (has(basic, bit_OSXSAVE)) __asm__ volatile("xgetbv" : "=a"(saved), "=d"(unused) : "c"(0));

  constexpr unsigned avx_registers = 0x06, avx512_registers = 0xe0;
  const bool avx = has(basic, bit_AVX) && has(saved, avx_registers);
  const bool aes = avx && has(basic, bit_AES);
  const bool avx2 = avx && has(extended_b, bit_AVX2);
  return {
      .aes = aes,
      .vaes = aes && has(extended_c, bit_VAES),
      .sha = has(basic, bit_SSSE3) && has(extended_b, bit_SHA),
      .avx2 = avx2,
      .avx512 = avx2 && has(extended_b, bit_AVX512F | bit_AVX512VL) && has(saved, avx512_registers),
  };
}

// Asks once, because CPUID takes microseconds in a virtual machine.
inline const X86Features& x86_features() {
  static const X86Features features = read_x86_features();
  return features;
}

}  // namespace pacioli

#endif
