// checksum and checksumPieces: see src/native/kernels/checksum.ts.
#include <cstring>

#include "addon.h"
#include "aegis.h"
#include "values.h"

namespace pacioli {
namespace {

napi_value checksum(napi_env env, napi_callback_info info) {
  Arguments<5> arguments;
  Bytes target;
  Bytes source;
  size_t target_at;
  size_t at;
  size_t length;
  if (!arguments.read(env, info) || !read_bytes(env, arguments.values[0], &target) ||
      !read_size(env, arguments.values[1], &target_at) ||
      !read_bytes(env, arguments.values[2], &source) ||
      !read_size(env, arguments.values[3], &at) ||
      !read_size(env, arguments.values[4], &length)) {
    return throw_type_error(env, "checksum(target, targetAt, source, at, length)");
  }
  if (target_at > target.length || target.length - target_at < checksum_size) {
    return throw_range_error(env, "the checksum lies outside its array");
  }
  if (at > source.length || source.length - at < length) {
    return throw_range_error(env, "the input lies outside its array");
  }
  checksum_implementation().compute(target.base + target_at, source.base + at, length);
  return nullptr;
}

napi_value checksum_pieces(napi_env env, napi_callback_info info) {
  Arguments<7> arguments;
  Bytes target;
  Bytes source;
  size_t target_at;
  uint32_t stride;
  size_t at;
  size_t length;
  size_t count;
  if (!arguments.read(env, info) || !read_bytes(env, arguments.values[0], &target) ||
      !read_size(env, arguments.values[1], &target_at) ||
      !read_u32(env, arguments.values[2], &stride) ||
      !read_bytes(env, arguments.values[3], &source) ||
      !read_size(env, arguments.values[4], &at) ||
      !read_size(env, arguments.values[5], &length) ||
      !read_size(env, arguments.values[6], &count)) {
    return throw_type_error(env,
                            "checksumPieces(target, targetAt, stride, source, at, length, count)");
  }
  if (count == 0 || count > checksum_pieces_max || stride < checksum_size) {
    return throw_range_error(env, "the count or the stride is out of range");
  }
  const uint64_t span = uint64_t{stride} * (count - 1) + checksum_size;
  if (target_at > target.length || target.length - target_at < span) {
    return throw_range_error(env, "the checksum lies outside its array");
  }
  if (at > source.length || (source.length - at) / count < length) {
    return throw_range_error(env, "the input lies outside its array");
  }
  // All input is read before the target changes, so an overlap gives the same result on every CPU.
  uint8_t checksums[checksum_pieces_max * checksum_size];
  checksum_pieces_implementation()(checksums, source.base + at, length, count);
  for (size_t piece = 0; piece < count; piece += 1) {
    std::memcpy(target.base + target_at + piece * stride, checksums + piece * checksum_size,
                checksum_size);
  }
  return nullptr;
}

}  // namespace

void export_checksum(Napi::Env env, Napi::Object exports) {
  set_function(env, exports, "checksum", checksum);
  set_function(env, exports, "checksumPieces", checksum_pieces);
  exports.Set("checksumVariant", checksum_implementation().name);
}

}  // namespace pacioli
