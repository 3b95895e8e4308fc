#include "session.h"

#include <algorithm>
#include <cstring>

#include "../check.h"

namespace pacioli {
namespace {

// At least 112 bits: no RSA keys below 2,048 bits, and no SHA-1 signatures.
constexpr int security_level_min = 2;
// As in src/wire/tls-parameters.ts, which says why. OpenSSL accepts the first list from version 3.5 on.
constexpr const char* group_lists[] = {"*X25519MLKEM768:*X25519:P-256:P-384", "X25519:P-256:P-384"};
// OpenSSL reserves as much as a peer announces, up to this.
constexpr long peer_chain_bytes_max = 64 * 1024;

const openssl::Library& lib() {
  const openssl::Library* library = openssl::library();
  CHECK(library != nullptr);
  return *library;
}

// An error that others left in the queue would make SSL_get_error report a failure, and ours would confuse Node.js.
class CleanErrors {
 public:
  CleanErrors() { clear(); }
  ~CleanErrors() { clear(); }

 private:
  static void clear() {
    if (lib().ERR_peek_error() != 0) lib().ERR_clear_error();
  }
};

const char* first_error() {
  const unsigned long error = lib().ERR_peek_error();
  const char* reason = error == 0 ? nullptr : lib().ERR_reason_error_string(error);
  return reason == nullptr ? "internal error" : reason;
}

using Certificate = std::unique_ptr<x509_st, void (*)(x509_st*)>;

Certificate parse_certificate(TlsInput der) {
  const unsigned char* at = der.data();
  return {lib().d2i_X509(nullptr, &at, static_cast<long>(der.size())), lib().X509_free};
}

}  // namespace

std::unique_ptr<TlsContext> TlsContext::create(const TlsSettings& settings, const char** reason) {
  const CleanErrors clean;
  std::unique_ptr<TlsContext> made(new TlsContext());
  made->context_ = lib().SSL_CTX_new(lib().TLS_method());
  if (made->context_ != nullptr && made->set_protocol(settings) &&
      made->set_authorities(settings.authorities) &&
      made->set_identity(settings.chain, settings.key)) {
    return made;
  }
  *reason = first_error();
  return nullptr;
}

TlsContext::~TlsContext() { lib().SSL_CTX_free(context_); }

bool TlsContext::set_protocol(const TlsSettings& settings) {
  const auto control = [&](int what, long value) {
    return lib().SSL_CTX_ctrl(context_, what, value, nullptr);
  };
  if (!settings.keep_buffers) control(openssl::control_mode, openssl::mode_release_buffers);
  control(openssl::control_max_certificate_list, peer_chain_bytes_max);
  // No resumption: no ticket is accepted, no session is kept, and no ticket is sent.
  lib().SSL_CTX_set_options(context_, openssl::option_no_ticket);
  control(openssl::control_session_cache_mode, openssl::session_cache_off);
  if (lib().SSL_CTX_get_security_level(context_) < security_level_min) {
    lib().SSL_CTX_set_security_level(context_, security_level_min);
  }
  const bool has_groups = std::any_of(std::begin(group_lists), std::end(group_lists), [&](auto list) {
    const CleanErrors clean;
    return lib().SSL_CTX_ctrl(context_, openssl::control_groups_list, 0, const_cast<char*>(list)) == 1;
  });
  return has_groups && lib().SSL_CTX_set_num_tickets(context_, 0) == 1 &&
         control(openssl::control_version_min, openssl::tls_1_3) == 1 &&
         control(openssl::control_version_max, openssl::tls_1_3) == 1 &&
         lib().SSL_CTX_set_ciphersuites(context_, settings.cipher_suites) == 1;
}

// A new context's store is empty, so nothing else is trusted. OpenSSL checks the purpose for the peer's role itself.
bool TlsContext::set_authorities(const std::vector<TlsInput>& authorities) {
  if (authorities.empty()) return true;
  x509_store_st* store = lib().SSL_CTX_get_cert_store(context_);
  for (const TlsInput der : authorities) {
    const Certificate authority = parse_certificate(der);
    if (authority == nullptr || lib().X509_STORE_add_cert(store, authority.get()) != 1) return false;
  }
  // An issuing CA is a trust anchor without its root.
  if (lib().X509_STORE_set_flags(store, openssl::verify_partial_chain) != 1) return false;
  lib().SSL_CTX_set_verify(
      context_, openssl::verify_peer | openssl::verify_fail_without_certificate, nullptr);
  verifies_ = true;
  return true;
}

bool TlsContext::set_identity(const std::vector<TlsInput>& chain, TlsInput key) {
  if (chain.empty()) return true;
  for (size_t index = 0; index < chain.size(); index += 1) {
    const Certificate certificate = parse_certificate(chain[index]);
    if (certificate == nullptr) return false;
    // Both calls take their own reference.
    const long used = index == 0 ? lib().SSL_CTX_use_certificate(context_, certificate.get())
                                 : lib().SSL_CTX_ctrl(context_, openssl::control_chain_certificate,
                                                      1, certificate.get());
    if (used != 1) return false;
  }
  const unsigned char* at = key.data();
  const std::unique_ptr<evp_pkey_st, void (*)(evp_pkey_st*)> parsed(
      lib().d2i_AutoPrivateKey(nullptr, &at, static_cast<long>(key.size())), lib().EVP_PKEY_free);
  return parsed != nullptr && lib().SSL_CTX_use_PrivateKey(context_, parsed.get()) == 1 &&
         lib().SSL_CTX_check_private_key(context_) == 1;
}

// A memory BIO over the ranges of the current call. OpenSSL's own would add a copy and keep its largest size.
const bio_method_st* TlsSession::bio_method() {
  static const bio_method_st* const method = [] {
    bio_method_st* made = lib().BIO_meth_new(openssl::bio_type_source_sink, "pacioli");
    CHECK(made != nullptr);
    CHECK(lib().BIO_meth_set_read(made, bio_read) == 1);
    CHECK(lib().BIO_meth_set_write(made, bio_write) == 1);
    const auto control = [](bio_st*, int what, long, void*) -> long {
      return what == openssl::bio_control_flush ? 1 : 0;
    };
    CHECK(lib().BIO_meth_set_ctrl(made, control) == 1);
    return made;
  }();
  return method;
}

int TlsSession::bio_read(bio_st* bio, char* target, int room) {
  TlsInput& input = static_cast<TlsSession*>(lib().BIO_get_data(bio))->input_;
  constexpr int retry = openssl::bio_flag_read | openssl::bio_flag_should_retry;
  lib().BIO_clear_flags(bio, retry);
  if (room <= 0) return 0;
  if (input.empty()) {
    lib().BIO_set_flags(bio, retry);
    return -1;
  }
  const size_t count = std::min(input.size(), static_cast<size_t>(room));
  std::memcpy(target, input.data(), count);
  input = input.subspan(count);
  return static_cast<int>(count);
}

int TlsSession::bio_write(bio_st* bio, const char* source, int length) {
  if (length <= 0) return 0;
  auto* session = static_cast<TlsSession*>(lib().BIO_get_data(bio));
  TlsInput bytes(reinterpret_cast<const uint8_t*>(source), static_cast<size_t>(length));
  if (session->queued_.empty()) bytes = bytes.subspan(session->emit(bytes));
  session->queued_.insert(session->queued_.end(), bytes.begin(), bytes.end());
  return length;
}

// Returns how many of the bytes fit into the output range.
size_t TlsSession::emit(TlsInput bytes) {
  const size_t count = std::min(bytes.size(), output_.size());
  if (count > 0) std::memcpy(output_.data(), bytes.data(), count);
  output_ = output_.subspan(count);
  return count;
}

std::unique_ptr<TlsSession> TlsSession::create(const TlsContext& context, bool client,
                                               const char* server_name) {
  if (client && !context.verifies_) return nullptr;
  const CleanErrors clean;
  std::unique_ptr<TlsSession> made(new TlsSession());
  ssl_st* ssl = made->ssl_ = lib().SSL_new(context.context_);
  bio_st* bio = ssl == nullptr ? nullptr : lib().BIO_new(bio_method());
  if (bio == nullptr) return nullptr;
  lib().BIO_set_data(bio, made.get());
  lib().BIO_set_init(bio, 1);
  lib().SSL_set_bio(ssl, bio, bio);  // Takes over the one reference.
  if (!client) {
    lib().SSL_set_accept_state(ssl);
    return made;
  }
  lib().SSL_set_connect_state(ssl);
  if (*server_name == '\0') return made;
  const long named = lib().SSL_ctrl(ssl, openssl::control_host_name, openssl::name_type_host,
                                    const_cast<char*>(server_name));
  return named == 1 ? std::move(made) : nullptr;
}

TlsSession::~TlsSession() { lib().SSL_free(ssl_); }

size_t TlsSession::decrypt(TlsInput ciphertext, TlsOutput plaintext) {
  CHECK(ciphertext.size() <= tls_length_max && plaintext.size() <= tls_length_max);
  const CleanErrors clean;
  input_ = ciphertext;
  int count = 0;
  if (state_ == TlsState::handshake) {
    const int result = lib().SSL_do_handshake(ssl_);
    if (result == 1) state_ = TlsState::open;
    else interpret(result);
  } else if (state_ == TlsState::open && !plaintext.empty()) {
    count = lib().SSL_read(ssl_, plaintext.data(), static_cast<int>(plaintext.size()));
    if (count <= 0) interpret(count);
    has_plaintext_ = count > 0 && lib().SSL_pending(ssl_) > 0;
  }
  // Going on without these bytes would corrupt the stream.
  if (!input_.empty() && (state_ == TlsState::handshake || state_ == TlsState::open)) fail();
  input_ = {};
  return static_cast<size_t>(std::max(count, 0));
}

size_t TlsSession::encrypt(TlsInput plaintext, TlsOutput ciphertext) {
  CHECK(ciphertext.size() <= tls_length_max && plaintext.size() <= tls_length_max);
  const CleanErrors clean;
  output_ = ciphertext;
  if (!queued_.empty()) {
    // A new vector, so that an idle session holds no memory.
    queued_ = std::vector<uint8_t>(queued_.begin() + static_cast<ptrdiff_t>(emit(queued_)),
                                   queued_.end());
  }
  if (!plaintext.empty() && state_ != TlsState::failed) {
    // The BIO takes everything, so a write is whole or has failed.
    const int length = static_cast<int>(plaintext.size());
    if (!established() || lib().SSL_write(ssl_, plaintext.data(), length) != length) fail();
  }
  const size_t written = ciphertext.size() - output_.size();
  output_ = {};
  return written;
}

void TlsSession::update_keys() {
  const CleanErrors clean;
  if (established() && lib().SSL_key_update(ssl_, openssl::key_update_requested) != 1) fail();
}

void TlsSession::shut_down() {
  const CleanErrors clean;
  if (established() && lib().SSL_shutdown(ssl_) < 0) fail();
}

std::vector<uint8_t> TlsSession::peer_certificate() const {
  const CleanErrors clean;
  if (!established() || lib().SSL_get_verify_result(ssl_) != openssl::verified) return {};
  const x509_st* certificate = lib().SSL_get0_peer_certificate(ssl_);
  const int size = certificate == nullptr ? 0 : lib().i2d_X509(certificate, nullptr);
  if (size <= 0) return {};
  std::vector<uint8_t> der(static_cast<size_t>(size));
  unsigned char* at = der.data();
  CHECK(lib().i2d_X509(certificate, &at) == size);
  return der;
}

// For a read or handshake that returned nothing.
void TlsSession::interpret(int result) {
  const int error = lib().SSL_get_error(ssl_, result);
  if (error == openssl::error_want_read) return;
  if (error == openssl::error_zero_return && state_ == TlsState::open) state_ = TlsState::ended;
  else fail();
}

void TlsSession::fail() {
  const long verdict = lib().SSL_get_verify_result(ssl_);
  reason_ = verdict == openssl::verified ? first_error()
                                         : lib().X509_verify_cert_error_string(verdict);
  state_ = TlsState::failed;
  has_plaintext_ = false;
}

}  // namespace pacioli
