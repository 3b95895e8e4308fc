// The TLS functions of src/native/tls-functions.ts. They are exported only if the process has OpenSSL 3. A context is
// freed when it is collected. A session is a number, and is freed by `close` or with the environment.
#include <string>

#include "../addon.h"
#include "../check.h"
#include "../values.h"
#include "session.h"

namespace pacioli {

struct TlsSessions {
  std::vector<std::unique_ptr<TlsSession>> list;
  std::vector<uint32_t> free;
};

namespace tls_calls {
namespace {

constexpr napi_type_tag context_tag = {0x7061'6369'6f6c'6921, 0x9d3c'51e7'2b84'f06a};

TlsSession* session_of(napi_env env, napi_value value) {
  const auto& list = addon_data(env).tls->list;
  uint32_t id;
  return read_u32(env, value, &id) && id < list.size() ? list[id].get() : nullptr;
}

// Three arguments: an array, an offset and a length.
bool read_range(napi_env env, const napi_value* values, TlsOutput* out) {
  Bytes bytes;
  size_t at;
  size_t length;
  if (!read_bytes(env, values[0], &bytes) || !read_size(env, values[1], &at) ||
      !read_size(env, values[2], &length)) {
    return false;
  }
  if (length > tls_length_max || at > bytes.length || bytes.length - at < length) return false;
  *out = length == 0 ? TlsOutput() : TlsOutput(bytes.base + at, length);
  return true;
}

// One number, so that a call allocates nothing. See src/native/tls-functions.ts.
napi_value outcome(napi_env env, const TlsSession& session, size_t count) {
  const uint32_t packed = static_cast<uint32_t>(count) << 4 | (session.has_output() ? 8u : 0u) |
                          (session.has_plaintext() ? 4u : 0u) |
                          static_cast<uint32_t>(session.state());
  napi_value value;
  return napi_create_uint32(env, packed, &value) == napi_ok ? value : nullptr;
}

template <size_t (TlsSession::*convert)(TlsInput, TlsOutput)>
napi_value transfer(napi_env env, napi_callback_info info) {
  Arguments<7> arguments;
  TlsSession* session = arguments.read(env, info) ? session_of(env, arguments.values[0]) : nullptr;
  TlsOutput source;
  TlsOutput target;
  if (session == nullptr || !read_range(env, arguments.values + 1, &source) ||
      !read_range(env, arguments.values + 4, &target)) {
    return throw_type_error(env, "(session, source, at, length, target, at, room)");
  }
  const size_t count = (session->*convert)(source, target);
  return outcome(env, *session, count);
}

template <void (TlsSession::*act)()>
napi_value action(napi_env env, napi_callback_info info) {
  Arguments<1> arguments;
  TlsSession* session = arguments.read(env, info) ? session_of(env, arguments.values[0]) : nullptr;
  if (session == nullptr) return throw_type_error(env, "(session)");
  (session->*act)();
  return outcome(env, *session, 0);
}

// Copies, because reading an element can run JavaScript that frees the memory of an earlier one.
bool copy_all(Napi::Value value, std::vector<std::vector<uint8_t>>* out) {
  if (!value.IsArray()) return false;
  const auto array = value.As<Napi::Array>();
  for (uint32_t index = 0; index < array.Length(); index += 1) {
    Bytes bytes;
    if (!read_bytes(value.Env(), array.Get(index), &bytes) || bytes.length == 0) return false;
    out->emplace_back(bytes.base, bytes.base + bytes.length);
  }
  return true;
}

Napi::Value create_context(const Napi::CallbackInfo& info) {
  const Napi::Env env = info.Env();
  std::vector<std::vector<uint8_t>> authorities;
  std::vector<std::vector<uint8_t>> chain;
  Bytes key;
  if (info.Length() != 5 || !copy_all(info[0], &authorities) || !copy_all(info[1], &chain) ||
      !read_bytes(env, info[2], &key) || (key.length == 0) != chain.empty() ||
      !info[3].IsString() || !info[4].IsBoolean()) {
    return refuse_arguments(env, "context(authorities, chain, key, cipherSuites, keepBuffers)");
  }
  const std::string suites = info[3].As<Napi::String>().Utf8Value();
  const TlsSettings settings{{authorities.begin(), authorities.end()},
                             {chain.begin(), chain.end()},
                             {key.base, key.length},
                             suites.c_str(),
                             info[4].As<Napi::Boolean>().Value()};
  const char* reason = "";
  std::unique_ptr<TlsContext> context = TlsContext::create(settings, &reason);
  if (context == nullptr) return Napi::String::New(env, reason);
  napi_value external;
  const auto destroy = [](napi_env, void* held, void*) { delete static_cast<TlsContext*>(held); };
  CHECK(napi_create_external(env, context.release(), destroy, nullptr, &external) == napi_ok);
  CHECK(napi_type_tag_object(env, external, &context_tag) == napi_ok);
  return {env, external};
}

const TlsContext* context_of(Napi::Value value) {
  bool tagged = false;
  if (!value.IsExternal() ||
      napi_check_object_type_tag(value.Env(), value, &context_tag, &tagged) != napi_ok || !tagged) {
    return nullptr;
  }
  return value.As<Napi::External<TlsContext>>().Data();
}

Napi::Value open_session(const Napi::CallbackInfo& info) {
  const Napi::Env env = info.Env();
  const TlsContext* context = info.Length() == 3 ? context_of(info[0]) : nullptr;
  if (context == nullptr || !info[1].IsBoolean() || !info[2].IsString()) {
    return refuse_arguments(env, "open(context, client, serverName)");
  }
  std::unique_ptr<TlsSession> session =
      TlsSession::create(*context, info[1].As<Napi::Boolean>().Value(),
                         info[2].As<Napi::String>().Utf8Value().c_str());
  if (session == nullptr) return Napi::Number::New(env, -1);
  TlsSessions& sessions = *addon_data(env).tls;
  if (sessions.free.empty()) {
    sessions.free.push_back(static_cast<uint32_t>(sessions.list.size()));
    sessions.list.emplace_back();
  }
  const uint32_t id = sessions.free.back();
  sessions.free.pop_back();
  sessions.list[id] = std::move(session);
  return Napi::Number::New(env, id);
}

template <Napi::Value (*call)(Napi::Env, const TlsSession&, uint32_t)>
Napi::Value with_session(const Napi::CallbackInfo& info) {
  const TlsSession* session = info.Length() == 1 ? session_of(info.Env(), info[0]) : nullptr;
  if (session == nullptr) return refuse_arguments(info.Env(), "(session)");
  return call(info.Env(), *session, info[0].As<Napi::Number>().Uint32Value());
}

Napi::Value reason(Napi::Env env, const TlsSession& session, uint32_t) {
  return Napi::String::New(env, session.reason());
}

Napi::Value certificate(Napi::Env env, const TlsSession& session, uint32_t) {
  const std::vector<uint8_t> der = session.peer_certificate();
  if (der.empty()) return env.Null();
  return Napi::Buffer<uint8_t>::Copy(env, der.data(), der.size());
}

Napi::Value close_session(Napi::Env env, const TlsSession&, uint32_t id) {
  TlsSessions& sessions = *addon_data(env).tls;
  sessions.list[id].reset();
  sessions.free.push_back(id);
  return env.Undefined();
}

}  // namespace
}  // namespace tls_calls

void export_tls(Napi::Env env, Napi::Object exports) {
  using namespace tls_calls;
  if (openssl::library() == nullptr) return;
  addon_data(env).tls = std::make_shared<TlsSessions>();
  Napi::Object tls = Napi::Object::New(env);
  set_function(env, tls, "decrypt", transfer<&TlsSession::decrypt>);
  set_function(env, tls, "encrypt", transfer<&TlsSession::encrypt>);
  set_function(env, tls, "updateKeys", action<&TlsSession::update_keys>);
  set_function(env, tls, "shutDown", action<&TlsSession::shut_down>);
  tls.Set("context", Napi::Function::New<create_context>(env, "context"));
  tls.Set("open", Napi::Function::New<open_session>(env, "open"));
  tls.Set("reason", Napi::Function::New<with_session<reason>>(env, "reason"));
  tls.Set("certificate", Napi::Function::New<with_session<certificate>>(env, "certificate"));
  tls.Set("close", Napi::Function::New<with_session<close_session>>(env, "close"));
  exports.Set("tls", tls);
}

}  // namespace pacioli
