// The part of OpenSSL 3 that TLS sessions need. Node.js has the library in its process, but an install has none of its
// headers. So the functions are declared here and looked up at run time. OpenSSL keeps them stable within a major
// version; native/test/openssl_abi_test.cc compares this file with the real headers.
#pragma once

#include <cstddef>
#include <cstdint>

struct bio_method_st;
struct bio_st;
struct evp_pkey_st;
struct ssl_ctx_st;
struct ssl_method_st;
struct ssl_st;
struct x509_st;
struct x509_store_ctx_st;
struct x509_store_st;

namespace pacioli::openssl {

constexpr int tls_1_3 = 0x0304;
constexpr int control_mode = 33;
constexpr int control_session_cache_mode = 44;
constexpr int control_max_certificate_list = 51;
constexpr int control_host_name = 55;
constexpr int control_chain_certificate = 89;
constexpr int control_groups_list = 92;
constexpr int control_version_min = 123;
constexpr int control_version_max = 124;
constexpr long mode_release_buffers = 0x10;
constexpr long session_cache_off = 0;
constexpr long name_type_host = 0;
constexpr uint64_t option_no_ticket = uint64_t{1} << 14;
constexpr int verify_peer = 1;
constexpr int verify_fail_without_certificate = 2;
constexpr unsigned long verify_partial_chain = 0x80000;
constexpr long verified = 0;
constexpr int error_want_read = 2;
constexpr int error_zero_return = 6;
constexpr int key_update_requested = 1;
constexpr int bio_type_source_sink = 0x0400;
constexpr int bio_control_flush = 11;
constexpr int bio_flag_read = 1;
constexpr int bio_flag_should_retry = 8;

// X(result, name, parameters)
#define PACIOLI_OPENSSL_FUNCTIONS(X)                                                         \
  X(unsigned long, OpenSSL_version_num, ())                                                  \
  X(unsigned long, ERR_peek_error, ())                                                       \
  X(void, ERR_clear_error, ())                                                               \
  X(const char*, ERR_reason_error_string, (unsigned long))                                   \
  X(bio_method_st*, BIO_meth_new, (int, const char*))                                        \
  X(int, BIO_meth_set_read, (bio_method_st*, int (*)(bio_st*, char*, int)))                  \
  X(int, BIO_meth_set_write, (bio_method_st*, int (*)(bio_st*, const char*, int)))           \
  X(int, BIO_meth_set_ctrl, (bio_method_st*, long (*)(bio_st*, int, long, void*)))           \
  X(bio_st*, BIO_new, (const bio_method_st*))                                                \
  X(void, BIO_set_data, (bio_st*, void*))                                                    \
  X(void*, BIO_get_data, (bio_st*))                                                          \
  X(void, BIO_set_init, (bio_st*, int))                                                      \
  X(void, BIO_set_flags, (bio_st*, int))                                                     \
  X(void, BIO_clear_flags, (bio_st*, int))                                                   \
  X(x509_st*, d2i_X509, (x509_st**, const unsigned char**, long))                            \
  X(int, i2d_X509, (const x509_st*, unsigned char**))                                        \
  X(void, X509_free, (x509_st*))                                                             \
  X(int, X509_STORE_add_cert, (x509_store_st*, x509_st*))                                    \
  X(int, X509_STORE_set_flags, (x509_store_st*, unsigned long))                              \
  X(const char*, X509_verify_cert_error_string, (long))                                      \
  X(evp_pkey_st*, d2i_AutoPrivateKey, (evp_pkey_st**, const unsigned char**, long))          \
  X(void, EVP_PKEY_free, (evp_pkey_st*))                                                     \
  X(const ssl_method_st*, TLS_method, ())                                                    \
  X(ssl_ctx_st*, SSL_CTX_new, (const ssl_method_st*))                                        \
  X(void, SSL_CTX_free, (ssl_ctx_st*))                                                       \
  X(long, SSL_CTX_ctrl, (ssl_ctx_st*, int, long, void*))                                     \
  X(uint64_t, SSL_CTX_set_options, (ssl_ctx_st*, uint64_t))                                  \
  X(int, SSL_CTX_set_num_tickets, (ssl_ctx_st*, size_t))                                     \
  X(int, SSL_CTX_set_ciphersuites, (ssl_ctx_st*, const char*))                               \
  X(int, SSL_CTX_get_security_level, (const ssl_ctx_st*))                                    \
  X(void, SSL_CTX_set_security_level, (ssl_ctx_st*, int))                                    \
  X(void, SSL_CTX_set_verify, (ssl_ctx_st*, int, int (*)(int, x509_store_ctx_st*)))          \
  X(x509_store_st*, SSL_CTX_get_cert_store, (const ssl_ctx_st*))                             \
  X(int, SSL_CTX_use_certificate, (ssl_ctx_st*, x509_st*))                                   \
  X(int, SSL_CTX_use_PrivateKey, (ssl_ctx_st*, evp_pkey_st*))                                \
  X(int, SSL_CTX_check_private_key, (const ssl_ctx_st*))                                     \
  X(ssl_st*, SSL_new, (ssl_ctx_st*))                                                         \
  X(void, SSL_free, (ssl_st*))                                                               \
  X(long, SSL_ctrl, (ssl_st*, int, long, void*))                                             \
  X(void, SSL_set_bio, (ssl_st*, bio_st*, bio_st*))                                          \
  X(void, SSL_set_accept_state, (ssl_st*))                                                   \
  X(void, SSL_set_connect_state, (ssl_st*))                                                  \
  X(int, SSL_do_handshake, (ssl_st*))                                                        \
  X(int, SSL_read, (ssl_st*, void*, int))                                                    \
  X(int, SSL_write, (ssl_st*, const void*, int))                                             \
  X(int, SSL_pending, (const ssl_st*))                                                       \
  X(int, SSL_key_update, (ssl_st*, int))                                                     \
  X(int, SSL_shutdown, (ssl_st*))                                                            \
  X(int, SSL_get_error, (const ssl_st*, int))                                                \
  X(long, SSL_get_verify_result, (const ssl_st*))                                            \
  X(x509_st*, SSL_get0_peer_certificate, (const ssl_st*))

struct Library {
#define PACIOLI_MEMBER(result, name, parameters) result(*name) parameters;
  PACIOLI_OPENSSL_FUNCTIONS(PACIOLI_MEMBER)
#undef PACIOLI_MEMBER
};

// Null unless the process has OpenSSL 3 with all these functions.
const Library* library();

}  // namespace pacioli::openssl
