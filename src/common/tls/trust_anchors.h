// Gives a CA file the same meaning in OpenSSL as it has in gRPC, libcurl and Go.
#pragma once

#include <openssl/ssl.h>

namespace holdfast::tls {

// Makes each trusted certificate a trust anchor. By default, OpenSSL requires a self-signed root,
// and trusting that would also admit the certificates of all its other intermediate CAs.
inline void AllowIntermediateAnchors(SSL_CTX* context) {
  X509_VERIFY_PARAM_set_flags(SSL_CTX_get0_param(context), X509_V_FLAG_PARTIAL_CHAIN);
}

}  // namespace holdfast::tls
