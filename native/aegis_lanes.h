// AEGIS-128L on several pieces at once: each 128-bit lane of a register holds the state of one piece. Lanes never mix,
// so each result is the ordinary checksum of its piece.
//
// aegis_vaes.cc includes this file once per register width, inside a namespace that defines Lanes, lane_count, round,
// broadcast and load_chunks. It is not a template because a target attribute cannot depend on a template's argument.

PACIOLI_VAES inline void update(Lanes* s, Lanes a, Lanes b) {
  const Lanes last = s[7];
  s[7] = round(s[6], s[7]);
  s[6] = round(s[5], s[6]);
  s[5] = round(s[4], s[5]);
  s[4] = round(s[3], s[4] ^ b);
  s[3] = round(s[2], s[3]);
  s[2] = round(s[1], s[2]);
  s[1] = round(s[0], s[1]);
  s[0] = round(last, s[0] ^ a);
}

// Computes the first lane_count of `count` pieces, or all if there are fewer. Pieces are whole chunks.
PACIOLI_VAES void compute_group(uint8_t* target, const uint8_t* source, size_t length,
                                size_t count) {
  // Spare lanes repeat the last piece, so that they read nothing outside the input.
  const uint8_t* pieces[lane_count];
  for (size_t lane = 0; lane < lane_count; lane += 1) {
    pieces[lane] = source + std::min(lane, count - 1) * length;
  }

  Lanes s[8];
  for (int index = 0; index < 8; index += 1) s[index] = broadcast(&aegis_start.blocks[index]);
  for (size_t at = 0; at < length; at += aegis_chunk_size) {
    // Without this, two lanes are slower than one on input that is not in the cache. Near the end of its piece, a lane
    // prefetches its piece of the next group.
    if (at % cache_line_size == 0) {
      size_t ahead = at + prefetch_distance;
      if (ahead >= length) ahead += (lane_count - 1) * length;
#pragma GCC unroll 4
      for (size_t lane = 0; lane < lane_count; lane += 1, ahead += length) {
        if (ahead < count * length) __builtin_prefetch(source + ahead);
      }
    }
    Lanes a;
    Lanes b;
    load_chunks(pieces, at, &a, &b);
    update(s, a, b);
  }

  const uint64_t lengths[2] = {static_cast<uint64_t>(length) * 8, 0};
  const Lanes mixed = broadcast(lengths) ^ s[2];
  for (int step = 0; step < aegis_finish_updates; step += 1) update(s, mixed, mixed);

  const Lanes tags = s[0] ^ s[1] ^ s[2] ^ s[3] ^ s[4] ^ s[5] ^ s[6];
  std::memcpy(target, &tags, std::min(lane_count, count) * checksum_size);
}

void compute_pieces(uint8_t* target, const uint8_t* source, size_t length, size_t count) {
  // The parts and pages of blocks are whole chunks. Other lengths are rare and need padding.
  if (length % aegis_chunk_size != 0) return checksum_pieces_plain(target, source, length, count);
  for (size_t first = 0; first < count; first += lane_count) {
    compute_group(target + first * checksum_size, source + first * length, length, count - first);
  }
}
