// The kernels for transfers, for JavaScript: see src/core/transfer-kernels.ts.
#include <algorithm>

#include "../addon.h"
#include "arguments.h"
#include "transfers.h"

namespace pacioli {
namespace {

using Accounts = Rows<uint32_t, record_words, 2 * block_events_max>;
using Statuses = Rows<uint8_t, 1, block_events_max>;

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
  int32_t* hints = reader.range<int32_t>(count);
  if (!reader.ok) return refuse(env);
  return make_number(env, probe_ids(events, count, seed, active, sealed, hashes, hints));
}

// Takes a copy of the reader, so that the same arguments can be read again.
bool read_search(Reader reader, AccountSearch* search, const uint32_t** holds) {
  search->events = reader.range<uint32_t>(search->count * record_words);
  reader.records(search->count, holds);
  search->holds = holds;
  search->seed = reader.word();
  search->slots = reader.slots();
  search->rows = reader.range<double>(2 * search->count);
  search->ledgers = reader.range<uint32_t>(2 * search->count);
  return reader.ok;
}

napi_value call_find_accounts(napi_env env, napi_callback_info info) {
  Arguments<18> arguments;
  if (!arguments.read(env, info)) return refuse(env);
  Reader reader(env, arguments.values);
  AccountSearch search{};
  search.count = reader.number(block_events_max);
  Accounts accounts(reader);
  const uint32_t* holds[block_events_max];
  if (!read_search(reader, &search, holds)) return refuse(env);
  guess_accounts(search);
  accounts.note(search.rows, 2 * search.count, [](size_t) { return true; });
  if (!accounts.fetch(env) || !accounts.resolve(env)) return refuse(env);
  if (!read_search(reader, &search, holds)) return refuse(env);
  confirm_accounts(search, accounts.pointers);
  const auto unsure = std::count(search.rows, search.rows + 2 * search.count, unsure_account);
  return make_number(env, static_cast<double>(unsure));
}

napi_value call_create_plain(napi_env env, napi_callback_info info) {
  Arguments<41> arguments;
  if (!arguments.read(env, info)) return refuse(env);
  Reader reader(env, arguments.values);
  PlainRun run{};
  run.count = reader.number(block_events_max);
  Accounts accounts(reader);
  accounts.note_changeable(reader, 2 * run.count);
  Statuses statuses(reader);
  statuses.note_changeable(reader, run.count);
  if (!reader.ok || !accounts.fetch(env) || !statuses.fetch(env)) return refuse(env);
  if (!accounts.resolve(env) || !statuses.resolve(env)) return refuse(env);
  run.accounts = accounts.pointers;
  run.statuses = statuses.pointers;
  const uint32_t* holds[block_events_max];
  reader.records(run.count, holds);
  run.holds = holds;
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
