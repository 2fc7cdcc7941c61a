// Initializes OpenSSL without its exit handler.
#include "common/base/openssl_lifetime.h"

#include <openssl/crypto.h>

#include "common/base/check.h"

namespace holdfast {

void DisableOpenSslCleanupAtExit() {
  const int initialized = OPENSSL_init_crypto(OPENSSL_INIT_NO_ATEXIT, nullptr);
  HF_CHECK(initialized == 1, "OpenSSL can be initialized");
}

}  // namespace holdfast
