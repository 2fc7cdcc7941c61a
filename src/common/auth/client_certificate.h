// Reads the names in a client's TLS certificate.
#pragma once

#include "common/auth/authenticator.h"

struct ssl_st;

namespace holdfast::auth {

// Returns the names in the verified certificate, or empty credentials if there is none.
Credentials CertificateOf(const ssl_st* connection);

}  // namespace holdfast::auth
