// Whom the certificate of a client names.
#pragma once

#include "common/auth/authenticator.h"

struct ssl_st;

namespace holdfast::auth {

// The names in the client's certificate, which was verified; nothing without one.
Credentials CertificateOf(const ssl_st* connection);

}  // namespace holdfast::auth
