// Computes SHA-256 with OpenSSL.
#include "common/base/sha256.h"

#include <openssl/evp.h>

#include "common/base/check.h"

namespace holdfast {

std::array<std::uint8_t, 32> Sha256(std::string_view bytes) {
#if OPENSSL_VERSION_NUMBER >= 0x30000000L
  // SHA256() looks the algorithm up on each call, which takes twice as long as the rest.
  static const EVP_MD* const algorithm = EVP_MD_fetch(nullptr, "SHA256", nullptr);
#else
  const EVP_MD* const algorithm = EVP_sha256();
#endif
  std::array<std::uint8_t, 32> digest{};
  const int done =
      EVP_Digest(bytes.data(), bytes.size(), digest.data(), nullptr, algorithm, nullptr);
  HF_CHECK(done == 1, "OpenSSL has SHA-256");
  return digest;
}

}  // namespace holdfast
