// The declarations in tls/openssl.h, against the headers of OpenSSL 3 where the system has them.
#if __has_include(<openssl/ssl.h>)

#include <openssl/err.h>
#include <openssl/ssl.h>

#if OPENSSL_VERSION_MAJOR == 3

#include <type_traits>

#include "../tls/openssl.h"

namespace abi = pacioli::openssl;

#define SAME_TYPE(result, name, parameters) \
  static_assert(std::is_same_v<decltype(abi::Library::name), decltype(&::name)>, #name);
PACIOLI_OPENSSL_FUNCTIONS(SAME_TYPE)

static_assert(abi::tls_1_3 == TLS1_3_VERSION);
static_assert(abi::control_mode == SSL_CTRL_MODE);
static_assert(abi::control_session_cache_mode == SSL_CTRL_SET_SESS_CACHE_MODE);
static_assert(abi::control_max_certificate_list == SSL_CTRL_SET_MAX_CERT_LIST);
static_assert(abi::control_host_name == SSL_CTRL_SET_TLSEXT_HOSTNAME);
static_assert(abi::control_chain_certificate == SSL_CTRL_CHAIN_CERT);
static_assert(abi::control_groups_list == SSL_CTRL_SET_GROUPS_LIST);
static_assert(abi::control_version_min == SSL_CTRL_SET_MIN_PROTO_VERSION);
static_assert(abi::control_version_max == SSL_CTRL_SET_MAX_PROTO_VERSION);
static_assert(abi::mode_release_buffers == SSL_MODE_RELEASE_BUFFERS);
static_assert(abi::session_cache_off == SSL_SESS_CACHE_OFF);
static_assert(abi::name_type_host == TLSEXT_NAMETYPE_host_name);
static_assert(abi::option_no_ticket == SSL_OP_NO_TICKET);
static_assert(abi::verify_peer == SSL_VERIFY_PEER);
static_assert(abi::verify_fail_without_certificate == SSL_VERIFY_FAIL_IF_NO_PEER_CERT);
static_assert(abi::verify_partial_chain == X509_V_FLAG_PARTIAL_CHAIN);
static_assert(abi::verified == X509_V_OK);
static_assert(abi::error_want_read == SSL_ERROR_WANT_READ);
static_assert(abi::error_zero_return == SSL_ERROR_ZERO_RETURN);
static_assert(abi::key_update_requested == SSL_KEY_UPDATE_REQUESTED);
static_assert(abi::bio_type_source_sink == BIO_TYPE_SOURCE_SINK);
static_assert(abi::bio_control_flush == BIO_CTRL_FLUSH);
static_assert(abi::bio_flag_read == BIO_FLAGS_READ);
static_assert(abi::bio_flag_should_retry == BIO_FLAGS_SHOULD_RETRY);

#endif
#endif
