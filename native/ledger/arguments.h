// Reads the arguments of the ledger's kernels.
//
// JavaScript is trusted with the meaning of words, not with memory: every range is checked to lie in its array. Reading
// an element of the list of slabs may run the caller's JavaScript, which could detach an array's memory. So the
// functions that need slabs read all those elements first, and use only pointers that they take afterwards.
#pragma once

#include <algorithm>
#include <type_traits>

#include "../check.h"
#include "../values.h"
#include "records.h"
#include "slots.h"

namespace pacioli {

template <typename Element>
constexpr napi_typedarray_type type_of() {
  if constexpr (std::is_same_v<Element, uint8_t>) return napi_uint8_array;
  if constexpr (std::is_same_v<Element, int32_t>) return napi_int32_array;
  if constexpr (std::is_same_v<Element, uint32_t>) return napi_uint32_array;
  return napi_float64_array;
}

// Reads values in order. After a wrong one `ok` is false, and the results must not be used.
class Reader {
 public:
  Reader(napi_env env, const napi_value* values) : env_(env), next_(values) {}

  bool ok = true;

  napi_value value() { return *next_++; }

  size_t number(size_t most = SIZE_MAX) {
    size_t number = 0;
    ok = read_size(env_, value(), &number) && number <= most && ok;
    return ok ? number : 0;
  }

  uint32_t word() { return static_cast<uint32_t>(number(UINT32_MAX)); }

  // A typed array over memory that no other thread can reach.
  template <typename Element>
  Element* array(size_t* length) {
    napi_typedarray_type type;
    void* base = nullptr;
    napi_value memory;
    bool unshared = false;
    ok = napi_get_typedarray_info(env_, value(), &type, length, &base, &memory, nullptr) == napi_ok &&
         napi_is_arraybuffer(env_, memory, &unshared) == napi_ok && unshared &&
         type == type_of<Element>() && ok;
    if (!ok) *length = 0;
    return static_cast<Element*>(base);
  }

  // An array and an offset, from which it must have `needed` elements.
  template <typename Element>
  Element* range(size_t needed) {
    size_t length;
    Element* base = array<Element>(&length);
    const size_t at = number();
    ok = ok && at <= length && needed <= length - at;
    return ok ? base + at : nullptr;
  }

  // An array, and a range of offsets into it. Gives a pointer to the record at each offset, or null for a negative one.
  void records(size_t count, const uint32_t** out) {
    size_t length;
    const uint32_t* base = array<uint32_t>(&length);
    const int32_t* offsets = range<int32_t>(count);
    for (size_t index = 0; ok && index < count; index += 1) {
      const int32_t at = offsets[index];
      ok = at < 0 || static_cast<size_t>(at) + record_words <= length;
      out[index] = ok && at >= 0 ? base + at : nullptr;
    }
  }

  Slots slots() {
    Slots slots{};
    slots.home = array<int32_t>(&slots.home_length);
    slots.next = array<int32_t>(&slots.next_length);
    slots.shift = static_cast<unsigned>(number(31));
    slots.moved = number();
    ok = ok && slots.shift >= 1;
    return slots;
  }

 private:
  napi_env env_;
  const napi_value* next_;
};

// Finds up to `most` rows in the slabs of their table, and asks JavaScript for each slab about once.
template <typename Element, size_t row_length, size_t most>
class Rows {
 public:
  explicit Rows(Reader& reader)
      : list_(reader.value()), shift_(reader.number(30)), first_row_(reader.number()) {
    std::fill_n(recent_, recent_size, uint16_t{0});
  }

  // Notes rows. The pointer stays null for a number that is no row, and for a position that is not `wanted`.
  template <typename Wanted>
  void note(const double* rows, size_t count, Wanted wanted) {
    CHECK(count <= most);
    count_ = count;
    for (size_t index = 0; index < count; index += 1) {
      const double row = rows[index];
      places_[index] = {none, 0};
      if (!(row >= static_cast<double>(first_row_) && row < 0x1p53)) continue;
      const size_t position = static_cast<size_t>(static_cast<int64_t>(row)) - first_row_;
      if (wanted(position)) places_[index] = place_of(position);
    }
  }

  // Reads the states of the pages and `count` rows, and notes the rows whose pages may be changed.
  void note_changeable(Reader& reader, size_t count) {
    size_t pages;
    const uint8_t* states = reader.array<uint8_t>(&pages);
    const size_t page_shift = reader.number(30);
    const size_t touched = reader.number();
    const double* rows = reader.range<double>(count);
    if (!reader.ok) return;
    note(rows, count, [=](size_t position) {
      const size_t page = position >> page_shift;
      return page < pages && states[page] == touched;
    });
  }

  // Reads the slabs from their list. May run JavaScript.
  bool fetch(napi_env env) {
    for (size_t index = 0; index < slab_count_; index += 1) {
      if (slabs_[index] > UINT32_MAX) return false;
      const auto slab = static_cast<uint32_t>(slabs_[index]);
      if (napi_get_element(env, list_, slab, &elements_[index]) != napi_ok) return false;
    }
    return true;
  }

  // Fills `pointers`. They are valid until JavaScript runs again.
  bool resolve(napi_env env) {
    Element* bases[most];
    size_t lengths[most];
    Reader reader(env, elements_);
    for (size_t index = 0; index < slab_count_; index += 1) {
      bases[index] = reader.array<Element>(&lengths[index]);
    }
    for (size_t index = 0; index < count_; index += 1) {
      const Place place = places_[index];
      pointers[index] = nullptr;
      if (place.slab == none) continue;
      if (place.row >= lengths[place.slab] / row_length) return false;
      pointers[index] = bases[place.slab] + place.row * row_length;
    }
    return reader.ok;
  }

  Element* pointers[most];

 private:
  struct Place {
    uint16_t slab;
    uint32_t row;
  };
  static constexpr uint16_t none = UINT16_MAX;
  static constexpr size_t recent_size = 256;

  Place place_of(size_t position) {
    const size_t slab = position >> shift_;
    uint16_t& recent = recent_[slab % recent_size];
    if (recent >= slab_count_ || slabs_[recent] != slab) {
      recent = slab_count_;
      slabs_[slab_count_++] = slab;
    }
    return {recent, static_cast<uint32_t>(position - (slab << shift_))};
  }

  napi_value list_;
  size_t shift_;
  size_t first_row_;
  Place places_[most];
  size_t count_ = 0;
  size_t slabs_[most];
  napi_value elements_[most];
  uint16_t slab_count_ = 0;
  uint16_t recent_[recent_size];
};

inline napi_value refuse(napi_env env) {
  // An exception of the caller's own JavaScript stays.
  bool pending = false;
  if (napi_is_exception_pending(env, &pending) == napi_ok && pending) return nullptr;
  return throw_range_error(env, "an argument has the wrong type, or a range lies outside its array");
}

}  // namespace pacioli
