// Computes SHA-256 with OpenSSL.
#include "common/base/sha256.h"

#include <openssl/evp.h>

#include "common/base/check.h"
#include "common/base/hex.h"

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

std::string Sha256Hex(std::string_view bytes) {
  const auto digest = Sha256(bytes);
  std::string digits(2 * digest.size(), '\0');
  EncodeHex(digest, digits.data());
  return digits;
}

}  // namespace holdfast
