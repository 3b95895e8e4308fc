// The kernels for transfers, for JavaScript: see src/core/transfer-kernels.ts.
//
// JavaScript is trusted with the meaning of words, not with memory: every range is checked to lie in its array. Reading
// an element of the list of slabs may run the caller's JavaScript, which could detach an array's memory. So the functions
// that need slabs read their arguments twice, and use only the pointers of the second time.
#include <algorithm>
#include <type_traits>

#include "../addon.h"
#include "../values.h"
#include "transfers.h"

namespace pacioli {
namespace {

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

// Finds accounts in the slabs of their table, and asks JavaScript for each slab about once.
class Accounts {
 public:
  explicit Accounts(Reader& reader)
      : list_(reader.value()), shift_(reader.number(30)), first_row_(reader.number()) {
    std::fill_n(recent_, recent_size, uint16_t{0});
  }

  // The row's position in the table; false for anything that is no row.
  bool position(double row, size_t* out) const {
    if (!(row >= static_cast<double>(first_row_) && row < 0x1p53)) return false;
    *out = static_cast<size_t>(row) - first_row_;
    return true;
  }

  // Notes the next account. It stays null unless `wanted`.
  void add(bool wanted, size_t position) {
    Place& place = places_[count_++];
    place = {none, 0};
    if (!wanted) return;
    const size_t slab = position >> shift_;
    uint16_t& recent = recent_[slab % recent_size];
    if (recent >= slab_count_ || slabs_[recent] != slab) {
      recent = slab_count_;
      slabs_[slab_count_++] = slab;
    }
    place = {recent, static_cast<uint32_t>(position - (slab << shift_))};
  }

  // Fills `pointers`. May run JavaScript, but only before it takes the first pointer.
  bool resolve(napi_env env) {
    napi_value elements[most];
    for (size_t index = 0; index < slab_count_; index += 1) {
      if (slabs_[index] > UINT32_MAX) return false;
      const auto slab = static_cast<uint32_t>(slabs_[index]);
      if (napi_get_element(env, list_, slab, &elements[index]) != napi_ok) return false;
    }
    uint32_t* bases[most];
    size_t lengths[most];
    Reader reader(env, elements);
    for (size_t index = 0; index < slab_count_; index += 1) {
      bases[index] = reader.array<uint32_t>(&lengths[index]);
    }
    for (size_t index = 0; index < count_; index += 1) {
      const Place place = places_[index];
      pointers[index] = nullptr;
      if (place.slab == none) continue;
      if (place.row >= lengths[place.slab] / record_words) return false;
      pointers[index] = bases[place.slab] + place.row * record_words;
    }
    return reader.ok;
  }

  static constexpr size_t most = 2 * block_events_max;
  uint32_t* pointers[most];

 private:
  struct Place {
    uint16_t slab;
    uint32_t row;
  };
  static constexpr uint16_t none = UINT16_MAX;
  static constexpr size_t recent_size = 256;

  napi_value list_;
  size_t shift_;
  size_t first_row_;
  Place places_[most];
  size_t count_ = 0;
  size_t slabs_[most];
  uint16_t slab_count_ = 0;
  uint16_t recent_[recent_size];
};

// Values that `Accounts` reads. They come first.
constexpr size_t accounts_values = 3;

napi_value refuse(napi_env env) {
  // An exception of the caller's own JavaScript stays.
  bool pending = false;
  if (napi_is_exception_pending(env, &pending) == napi_ok && pending) return nullptr;
  return throw_range_error(env, "an argument has the wrong type, or a range lies outside its array");
}

napi_value call_probe_ids(napi_env env, napi_callback_info info) {
  Arguments<16> arguments;
  if (!arguments.read(env, info)) return refuse(env);
  Reader reader(env, arguments.values);
  const size_t count = reader.number(UINT16_MAX);
  const uint32_t* events = reader.range<uint32_t>(count * record_words);
  const uint32_t seed = reader.word();
  const Slots active = reader.slots();
  const Slots sealed = reader.slots();
  int32_t* hashes = reader.range<int32_t>(count);
  uint8_t* marks = reader.range<uint8_t>(count);
  if (!reader.ok) return refuse(env);
  return make_number(env, probe_ids(events, count, seed, active, sealed, hashes, marks));
}

struct FindArguments {
  explicit FindArguments(Reader reader)
      : count(reader.number(block_events_max)),
        ids(reader.range<uint32_t>(count == 0 ? 0 : (count - 1) * record_words + transfer_id_words)),
        seed(reader.word()),
        slots(reader.slots()),
        rows(reader.range<double>(count)),
        ledgers(reader.range<uint32_t>(count)),
        ok(reader.ok) {}

  size_t count;
  const uint32_t* ids;
  uint32_t seed;
  Slots slots;
  double* rows;
  uint32_t* ledgers;
  bool ok;
};

napi_value call_find_accounts(napi_env env, napi_callback_info info) {
  Arguments<accounts_values + 12> arguments;
  if (!arguments.read(env, info)) return refuse(env);
  Reader reader(env, arguments.values);
  Accounts accounts(reader);
  const FindArguments first(reader);
  if (!first.ok) return refuse(env);
  guess_accounts(first.ids, first.count, first.seed, first.slots, first.rows);
  for (size_t index = 0; index < first.count; index += 1) {
    size_t position = 0;
    const bool exists = accounts.position(first.rows[index], &position);
    accounts.add(exists, position);
  }
  if (!accounts.resolve(env)) return refuse(env);
  const FindArguments again(reader);
  if (!again.ok) return refuse(env);
  confirm_accounts(again.ids, again.count, accounts.pointers, again.rows, again.ledgers);
  return make_number(env, static_cast<double>(std::count(again.rows, again.rows + again.count, unsure_account)));
}

// Notes the debit accounts and then the credit accounts, as far as their pages may be changed.
void add_changeable(Reader& reader, size_t count, Accounts* accounts) {
  size_t pages;
  const uint8_t* states = reader.array<uint8_t>(&pages);
  const size_t page_shift = reader.number(30);
  const size_t touched = reader.number();
  for (int side = 0; side < 2; side += 1) {
    const double* rows = reader.range<double>(count);
    for (size_t index = 0; reader.ok && index < count; index += 1) {
      size_t position = 0;
      const bool exists = accounts->position(rows[index], &position);
      const size_t page = position >> page_shift;
      accounts->add(exists && page < pages && states[page] == touched, position);
    }
  }
}

napi_value call_create_plain(napi_env env, napi_callback_info info) {
  Arguments<accounts_values + 29> arguments;
  if (!arguments.read(env, info)) return refuse(env);
  Reader reader(env, arguments.values);
  Accounts accounts(reader);
  PlainRun run{};
  run.count = reader.number(block_events_max);
  add_changeable(reader, run.count, &accounts);
  if (!reader.ok || !accounts.resolve(env)) return refuse(env);
  run.debits = accounts.pointers;
  run.credits = accounts.pointers + run.count;
  run.events = reader.range<uint32_t>(run.count * record_words);
  run.hashes = reader.range<int32_t>(run.count);
  run.references = reader.range<double>(2 * run.count);
  run.slots = reader.slots();
  run.ids = reader.range<uint32_t>(run.count * transfer_id_words);
  run.first_reference = static_cast<int32_t>(reader.number(INT32_MAX - block_events_max));
  run.transfers = reader.range<uint32_t>(run.count * record_words);
  run.balances = reader.range<uint32_t>(run.count * record_words);
  run.results = reader.range<uint32_t>(run.count * result_words);
  run.first_timestamp = reader.word();
  run.first_timestamp |= uint64_t{reader.word()} << 32;
  if (!reader.ok) return refuse(env);
  return make_number(env, static_cast<double>(create_plain(run)));
}

}  // namespace

void export_ledger(Napi::Env env, Napi::Object exports) {
  set_function(env, exports, "probeIds", call_probe_ids);
  set_function(env, exports, "findAccounts", call_find_accounts);
  set_function(env, exports, "createPlain", call_create_plain);
}

}  // namespace pacioli
