#include "aegis.h"

namespace pacioli {

const ChecksumImplementation& checksum_implementation() {
  static const ChecksumImplementation chosen = [] {
    if (ChecksumFunction found = checksum_x86()) return ChecksumImplementation{"aes-ni", found};
    if (ChecksumFunction found = checksum_arm()) return ChecksumImplementation{"armv8-aes", found};
    return ChecksumImplementation{"portable", checksum_portable};
  }();
  return chosen;
}

void checksum_pieces_plain(uint8_t* target, const uint8_t* source, size_t length, size_t count) {
  const ChecksumFunction compute = checksum_implementation().compute;
  for (size_t piece = 0; piece < count; piece += 1) {
    compute(target + piece * checksum_size, source + piece * length, length);
  }
}

PiecesFunction checksum_pieces_implementation() {
  static const PiecesFunction chosen = []() -> PiecesFunction {
    if (PiecesFunction found = checksum_pieces_avx512()) return found;
    if (PiecesFunction found = checksum_pieces_avx2()) return found;
    return checksum_pieces_plain;
  }();
  return chosen;
}

}  // namespace pacioli
