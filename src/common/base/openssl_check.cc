// Tries each digest once, and explains a failure.
#include "common/base/openssl_check.h"

#include <array>
#include <string>

#include <fmt/core.h>
#include <openssl/conf.h>
#include <openssl/err.h>
#include <openssl/evp.h>

#include "common/base/errors.h"

namespace holdfast {
namespace {

Error DescribeOpenSslFailure(const char* digest) {
  std::array<char, 256> reason{};
  ERR_error_string_n(ERR_get_error(), reason.data(), reason.size());
  ERR_clear_error();
  char* name = CONF_get1_default_config_file();
  const std::string file = name == nullptr ? "its configuration file" : name;
  OPENSSL_free(name);
  return UnavailableError(
      fmt::format("OpenSSL cannot compute {} ({}): check the providers and default_properties in "
                  "{}, or set OPENSSL_CONF to another file, such as /dev/null",
                  digest, reason.data(), file));
}

}  // namespace

Status CheckOpenSsl() {
  for (const EVP_MD* algorithm : {EVP_sha256(), EVP_sha1()}) {
    std::array<unsigned char, EVP_MAX_MD_SIZE> digest{};
    if (EVP_Digest("", 0, digest.data(), nullptr, algorithm, nullptr) != 1) {
      return DescribeOpenSslFailure(EVP_MD_name(algorithm));
    }
  }
  return {};
}

}  // namespace holdfast
