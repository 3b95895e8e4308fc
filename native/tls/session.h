// TLS 1.3 without I/O: ciphertext and plaintext come from, and go to, the caller's memory. OpenSSL does the protocol.
// Limits on peers are the caller's job (src/io/tls/).
//
// Invariants:
// - No pointer to the caller's memory is kept after a call.
// - The thread's OpenSSL error queue is empty after every call, because Node.js shares it.
// - After a failure, OpenSSL is not asked to read or write again.
//
// Nothing here may be used unless openssl::library() exists.
#pragma once

#include <cstdint>
#include <memory>
#include <span>
#include <vector>

#include "openssl.h"

namespace pacioli {

using TlsInput = std::span<const uint8_t>;
using TlsOutput = std::span<uint8_t>;

// Of one range in one call. Bytes.
constexpr size_t tls_length_max = 4 * 1024 * 1024;

// Certificates and key in DER.
struct TlsSettings {
  // If there are any, the peer needs a certificate that leads to one of them.
  std::vector<TlsInput> authorities;
  // This end's certificate first. May be empty for a client.
  std::vector<TlsInput> chain;
  TlsInput key;
  const char* cipher_suites;
  // Sessions keep their two record buffers of 17 KiB while idle, which saves an allocation per record.
  bool keep_buffers;
};

// Sessions keep what they need of it, so it may be destroyed before them.
class TlsContext {
 public:
  // Null on failure, with OpenSSL's reason in `reason`.
  static std::unique_ptr<TlsContext> create(const TlsSettings& settings, const char** reason);
  ~TlsContext();
  TlsContext(const TlsContext&) = delete;
  TlsContext& operator=(const TlsContext&) = delete;

 private:
  friend class TlsSession;
  TlsContext() = default;
  bool set_protocol(const TlsSettings& settings);
  bool set_authorities(const std::vector<TlsInput>& authorities);
  bool set_identity(const std::vector<TlsInput>& chain, TlsInput key);

  ssl_ctx_st* context_ = nullptr;
  bool verifies_ = false;
};

// As SessionState in src/io/tls/engine.ts.
enum class TlsState : uint32_t { handshake = 0, open = 1, ended = 2, failed = 3 };

class TlsSession {
 public:
  // `server_name` is for a client; empty sends none. Null on failure, and for a client that would trust any server.
  static std::unique_ptr<TlsSession> create(const TlsContext& context, bool client,
                                            const char* server_name);
  ~TlsSession();
  TlsSession(const TlsSession&) = delete;
  TlsSession& operator=(const TlsSession&) = delete;

  // Takes all of `ciphertext`, which lies within one record and is empty while has_plaintext(). Advances the
  // handshake, or returns the bytes written to `plaintext`.
  size_t decrypt(TlsInput ciphertext, TlsOutput plaintext);
  // Takes all of `plaintext`. Returns the bytes written to `ciphertext`; what does not fit waits for the next call.
  size_t encrypt(TlsInput plaintext, TlsOutput ciphertext);
  // Both ends change their keys with their next write.
  void update_keys();
  // Queues close_notify. Nothing is encrypted afterwards.
  void shut_down();

  TlsState state() const { return state_; }
  bool has_plaintext() const { return has_plaintext_; }
  bool has_output() const { return !queued_.empty(); }
  // A constant text of OpenSSL, after a failure.
  const char* reason() const { return reason_; }
  // The verified certificate in DER; empty if there is none.
  std::vector<uint8_t> peer_certificate() const;

 private:
  TlsSession() = default;
  bool established() const { return state_ == TlsState::open || state_ == TlsState::ended; }
  void interpret(int result);
  void fail();
  size_t emit(TlsInput bytes);

  static const bio_method_st* bio_method();
  static int bio_read(bio_st* bio, char* target, int room);
  static int bio_write(bio_st* bio, const char* source, int length);

  ssl_st* ssl_ = nullptr;
  TlsState state_ = TlsState::handshake;
  bool has_plaintext_ = false;
  const char* reason_ = "";
  // What is left of the current call's ciphertext ranges.
  TlsInput input_;
  TlsOutput output_;
  // Ciphertext for which there was no room: handshake messages and alerts.
  std::vector<uint8_t> queued_;
};

}  // namespace pacioli
