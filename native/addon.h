// The addon's parts, put together in addon.cc.
#pragma once

#include <memory>
#include <vector>

#include <napi.h>

#include "memory.h"

namespace pacioli {

struct Rings;        // uring/addon_ring.cc
struct TlsSessions;  // tls/addon_tls.cc
struct WorkHost;     // addon_work.cc

// One per environment (the main thread, or a worker): freed when the environment ends. Wrapped
// buffers share the registry, since their finalizers may run later still.
struct AddonData {
  std::shared_ptr<BufferRegistry> buffers = std::make_shared<BufferRegistry>();
  std::shared_ptr<Rings> rings;
  std::shared_ptr<TlsSessions> tls;
  std::vector<std::shared_ptr<WorkHost>> work;
  uint32_t* clock_words = nullptr;
};

AddonData& addon_data(napi_env env);

// Wraps a whole buffer in an ArrayBuffer that frees it when collected. If the runtime allows no external memory, or
// none of this size, frees the buffer and returns null.
napi_value wrap_buffer(napi_env env, AddonData& data, uint32_t id);

void set_function(napi_env env, Napi::Object exports, const char* name, napi_callback function);

void export_checksum(Napi::Env env, Napi::Object exports);
void export_system(Napi::Env env, Napi::Object exports);
void export_sorted_runs(Napi::Env env, Napi::Object exports);
void export_rows(Napi::Env env, Napi::Object exports);
void export_ledger(Napi::Env env, Napi::Object exports);
void export_entries(Napi::Env env, Napi::Object exports);
void export_work(Napi::Env env, Napi::Object exports);
void export_tls(Napi::Env env, Napi::Object exports);
void export_rings(Napi::Env env, Napi::Object exports);

}  // namespace pacioli
