// The kernels of src/native/kernels/row-kernels.ts. Every range is checked before a kernel runs.
#include <bit>

#include "../addon.h"
#include "../values.h"
#include "differences.h"
#include "pack.h"

namespace pacioli {
namespace {

// Whether words[at … at + count · size) exist.
bool holds(const Words& words, size_t at, size_t count, size_t size) {
  return at <= words.length && count <= (words.length - at) / size;
}

bool overlap(const uint32_t* a, size_t a_words, const uint32_t* b, size_t b_words) {
  const auto a_at = reinterpret_cast<uintptr_t>(a);
  const auto b_at = reinterpret_cast<uintptr_t>(b);
  return a_at < b_at + b_words * sizeof(uint32_t) && b_at < a_at + a_words * sizeof(uint32_t);
}

napi_value call_used_words(napi_env env, napi_callback_info info) {
  Arguments<3> arguments;
  Words rows;
  size_t at;
  size_t count;
  if (!arguments.read(env, info) || !read_words(env, arguments.values[0], &rows) ||
      !read_size(env, arguments.values[1], &at) || !read_size(env, arguments.values[2], &count)) {
    return throw_type_error(env, "usedWords(rows, at, count)");
  }
  if (!holds(rows, at, count, packed_row_words)) {
    return throw_range_error(env, "a range lies outside its array");
  }
  return make_number(env, static_cast<int32_t>(used_words(rows.base + at, count)));
}

napi_value call_pack_rows(napi_env env, napi_callback_info info) {
  Arguments<6> arguments;
  Words target;
  Words rows;
  size_t target_at;
  size_t at;
  size_t count;
  uint32_t stored;
  if (!arguments.read(env, info) || !read_words(env, arguments.values[0], &target) ||
      !read_size(env, arguments.values[1], &target_at) ||
      !read_words(env, arguments.values[2], &rows) || !read_size(env, arguments.values[3], &at) ||
      !read_size(env, arguments.values[4], &count) ||
      napi_get_value_uint32(env, arguments.values[5], &stored) != napi_ok || stored == 0) {
    return throw_type_error(env, "packRows(target, targetAt, rows, at, count, stored)");
  }
  const size_t width = static_cast<size_t>(std::popcount(stored));
  if (!holds(target, target_at, count, width) || !holds(rows, at, count, packed_row_words)) {
    return throw_range_error(env, "a range lies outside its array");
  }
  if (overlap(target.base + target_at, count * width, rows.base + at, count * packed_row_words)) {
    return throw_range_error(env, "what is written overlaps what is read");
  }
  pack_rows(target.base + target_at, rows.base + at, count, stored);
  return nullptr;
}

enum class Kernel { write_differences, read_differences, write_bytes, read_bytes };

template <Kernel kernel>
napi_value call_differences(napi_env env, napi_callback_info info) {
  Arguments<kernel == Kernel::write_bytes ? 7 : 6> arguments;
  Words code;
  Words rows;
  size_t code_at;
  size_t room;
  size_t at;
  size_t count;
  if (!arguments.read(env, info) || !read_words(env, arguments.values[0], &code) ||
      !read_size(env, arguments.values[1], &code_at) ||
      !read_size(env, arguments.values[2], &room) || !read_words(env, arguments.values[3], &rows) ||
      !read_size(env, arguments.values[4], &at) || !read_size(env, arguments.values[5], &count)) {
    return throw_type_error(env, "differences take (code, codeAt, room, rows, at, count)");
  }
  if (count > group_rows || !holds(code, code_at, room, 1) ||
      !holds(rows, at, count, packed_row_words)) {
    return throw_range_error(env, "a range lies outside its array");
  }
  if (overlap(code.base + code_at, room, rows.base + at, count * packed_row_words)) {
    return throw_range_error(env, "what is written overlaps what is read");
  }
  if constexpr (kernel == Kernel::write_differences) {
    const int64_t used = write_differences(code.base + code_at, room, rows.base + at, count);
    return make_number(env, static_cast<int32_t>(used));
  } else if constexpr (kernel == Kernel::write_bytes) {
    Words progress;
    if (!read_words(env, arguments.values[6], &progress)) {
      return throw_type_error(env, "writeByteDifferences(code, codeAt, room, rows, at, count, progress)");
    }
    if (progress.length != progress_words || progress.base[0] > count ||
        size_t{progress.base[1]} + end_bytes > 4 * room) {
      return throw_range_error(env, "the progress is not that of this group");
    }
    const size_t used =
        write_byte_differences(code.base + code_at, room, rows.base + at, count, progress.base);
    return make_number(env, static_cast<int32_t>(used));
  } else {
    const auto read = kernel == Kernel::read_bytes ? read_byte_differences : read_differences;
    return Napi::Boolean::New(env, read(code.base + code_at, room, rows.base + at, count));
  }
}

}  // namespace

void export_rows(Napi::Env env, Napi::Object exports) {
  set_function(env, exports, "usedWords", call_used_words);
  set_function(env, exports, "packRows", call_pack_rows);
  set_function(env, exports, "writeDifferences", call_differences<Kernel::write_differences>);
  set_function(env, exports, "readDifferences", call_differences<Kernel::read_differences>);
  set_function(env, exports, "writeByteDifferences", call_differences<Kernel::write_bytes>);
  set_function(env, exports, "readByteDifferences", call_differences<Kernel::read_bytes>);
}

}  // namespace pacioli
