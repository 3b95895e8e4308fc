// The kernel for entries, for JavaScript: see src/core/entry-kernels.ts.
#include "../addon.h"
#include "arguments.h"
#include "entries.h"
#include "sha256.h"

namespace pacioli {
namespace {

using RunRows = Rows<uint32_t, record_words, books::run_accounts_max>;

// Null if the value is not the memory of a `Work`.
books::Work* read_work(napi_env env, napi_value value) {
  Reader reader(env, &value);
  size_t length;
  double* base = reader.array<double>(&length);
  return length * sizeof(double) == sizeof(books::Work) ? reinterpret_cast<books::Work*>(base) : nullptr;
}

// An array, and the number of its words that are in use.
std::span<const uint32_t> read_span(Reader& reader) {
  size_t length;
  const uint32_t* words = reader.array<uint32_t>(&length);
  return {words, reader.number(length)};
}

books::Pages read_pages(Reader& reader) {
  size_t length;
  const uint8_t* states = reader.array<uint8_t>(&length);
  return {{states, length}, reader.number(30), reader.number(), reader.number()};
}

napi_value call_plan_entries(napi_env env, napi_callback_info info) {
  Arguments<7> arguments;
  if (!arguments.read(env, info)) return refuse(env);
  Reader reader(env, arguments.values);
  books::Work* work = read_work(env, reader.value());
  const auto request = read_span(reader);
  const books::Position first{reader.number(), reader.number(), reader.number(), reader.number()};
  if (!reader.ok || work == nullptr) return refuse(env);
  return make_number(env, static_cast<double>(books::plan_entries(*work, request, first)));
}

napi_value call_plan_settlements(napi_env env, napi_callback_info info) {
  Arguments<7> arguments;
  if (!arguments.read(env, info)) return refuse(env);
  Reader reader(env, arguments.values);
  books::Work* work = read_work(env, reader.value());
  const auto request = read_span(reader);
  const auto records = read_span(reader);
  const size_t count = reader.number(books::holds_max);
  const size_t account = reader.number(books::rows_max);
  if (!reader.ok || work == nullptr) return refuse(env);
  return make_number(env, static_cast<double>(books::plan_settlements(*work, request, records, count, account)));
}

napi_value call_find_book_accounts(napi_env env, napi_callback_info info) {
  Arguments<10> arguments;
  if (!arguments.read(env, info)) return refuse(env);
  Reader reader(env, arguments.values);
  books::Work* work = read_work(env, reader.value());
  const size_t first = reader.number(books::rows_max);
  const size_t count = std::min(reader.number(books::rows_max - first), books::run_accounts_max);
  RunRows accounts(reader);
  const Slots slots = reader.slots();
  if (!reader.ok || work == nullptr) return refuse(env);
  books::guess_accounts(*work, first, count, slots);
  accounts.note(work->account_rows + first, count, [](size_t) { return true; });
  if (!accounts.fetch(env) || !accounts.resolve(env)) return refuse(env);
  work = read_work(env, arguments.values[0]);
  if (work == nullptr) return refuse(env);
  books::confirm_accounts(*work, first, count, accounts.pointers);
  return make_number(env, static_cast<double>(count));
}

napi_value call_book_entries(napi_env env, napi_callback_info info) {
  Arguments<23> arguments;
  if (!arguments.read(env, info)) return refuse(env);
  Reader reader(env, arguments.values);
  books::Work* work = read_work(env, reader.value());
  const size_t first = reader.number(books::items_max - 1);
  const size_t end = reader.number(books::items_max);
  const bool prepared = reader.number(1) == 1;
  Rows<uint32_t, record_words, books::run_accounts_max + books::run_sums_max> book_accounts(reader);
  RunRows plain_accounts(reader);
  if (!reader.ok || work == nullptr) return refuse(env);
  books::Run run;
  books::find_run(*work, first, end, &run);
  const auto all = [](size_t) { return true; };
  book_accounts.note(run.book_rows, run.account_count + run.sum_count, all);
  plain_accounts.note(run.plain_rows, run.account_count, all);
  if (!book_accounts.fetch(env) || !plain_accounts.fetch(env)) return refuse(env);
  if (!book_accounts.resolve(env) || !plain_accounts.resolve(env)) return refuse(env);
  work = read_work(env, arguments.values[0]);
  books::RunMemory memory{};
  memory.book_accounts = book_accounts.pointers;
  memory.plain_accounts = plain_accounts.pointers;
  memory.book_pages = read_pages(reader);
  memory.plain_pages = read_pages(reader);
  memory.request = read_span(reader);
  const size_t reply_words = reader.number();
  uint32_t* reply = reader.range<uint32_t>(reply_words);
  if (!reader.ok || work == nullptr) return refuse(env);
  memory.reply = {reply, reply_words};
  return make_number(env, static_cast<double>(books::book_entries(*work, run, memory, prepared)));
}

}  // namespace

void export_entries(Napi::Env env, Napi::Object exports) {
  Napi::Object format = Napi::Object::New(env);
#define PACIOLI_EXPORT(name, value) format.Set(#name, books::name);
  PACIOLI_BOOK_FORMAT(PACIOLI_EXPORT)
#undef PACIOLI_EXPORT
  exports.Set("bookFormat", format);

  Napi::Object fields = Napi::Object::New(env);
  const auto put = [&](const char* name, size_t at, size_t size) {
    Napi::Object field = Napi::Object::New(env);
    field.Set("atBytes", static_cast<uint32_t>(at));
    field.Set("sizeBytes", static_cast<uint32_t>(size));
    fields.Set(name, field);
  };
#define PACIOLI_EXPORT(Type, name, count) put(#name, offsetof(books::Work, name), sizeof(books::Work::name));
  PACIOLI_WORK_FIELDS(PACIOLI_EXPORT)
#undef PACIOLI_EXPORT
  exports.Set("entryWorkFields", fields);
  exports.Set("entryWorkBytes", static_cast<uint32_t>(sizeof(books::Work)));
  exports.Set("shaVariant", sha_variants().front().name);
  set_function(env, exports, "planEntries", call_plan_entries);
  set_function(env, exports, "planSettlements", call_plan_settlements);
  set_function(env, exports, "findBookAccounts", call_find_book_accounts);
  set_function(env, exports, "bookEntries", call_book_entries);
}

}  // namespace pacioli
