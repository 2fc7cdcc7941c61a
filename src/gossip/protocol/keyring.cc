// Parses the gossip key file, and signs and verifies datagrams.
#include "gossip/protocol/keyring.h"

#include <algorithm>
#include <array>

#include <fmt/core.h>
#include <openssl/crypto.h>
#include <openssl/evp.h>
#include <openssl/hmac.h>

#include "common/base/check.h"
#include "common/base/id.h"
#include "common/base/text_file.h"
#include "common/base/token_file.h"

namespace holdfast::gossip {
namespace {

constexpr std::size_t kSignatureBytes = 16;

std::string ComputeSignature(const std::string& key, std::string_view message) {
  std::array<unsigned char, EVP_MAX_MD_SIZE> mac{};
  const unsigned char* result = HMAC(EVP_sha256(), key.data(), static_cast<int>(key.size()),
                                     reinterpret_cast<const unsigned char*>(message.data()),
                                     message.size(), mac.data(), nullptr);
  HF_CHECK(result != nullptr, "OpenSSL has HMAC-SHA-256");
  return {mac.begin(), mac.begin() + kSignatureBytes};
}

}  // namespace

Result<Keyring> Keyring::Parse(std::string_view text) {
  const auto invalid = [](std::string reason) {
    return InvalidArgument("key_file",
                           fmt::format("1 to {} lines of at least {} characters, as `openssl rand "
                                       "-base64 32` prints them",
                                       kMaxKeys, kMinKeyLength),
                           std::move(reason));
  };
  std::vector<std::string> keys = TokensOf(text);
  for (const std::string& key : keys) {
    if (!std::all_of(key.begin(), key.end(), [](char c) { return c > ' ' && c <= '~'; })) {
      return invalid("a key contains spaces, or the file is not saved as ASCII or UTF-8");
    }
    if (LooksLikeComment(key)) {
      return invalid("a line has no letter or digit; begin a comment with #");
    }
    if (key.size() < kMinKeyLength) {
      return invalid(fmt::format("a key has only {} characters", key.size()));
    }
  }
  if (keys.empty() || keys.size() > kMaxKeys) {
    return invalid(fmt::format("the file contains {} keys{}", keys.size(), kCommentRule));
  }
  return Keyring(std::move(keys));
}

std::string Keyring::Sign(std::string message) const {
  message += ComputeSignature(keys_.front(), message);
  return message;
}

std::optional<std::string_view> Keyring::Verify(std::string_view datagram) const {
  if (datagram.size() < kSignatureBytes) {
    return std::nullopt;
  }
  const std::string_view message = datagram.substr(0, datagram.size() - kSignatureBytes);
  const bool is_authentic = std::any_of(keys_.begin(), keys_.end(), [&](const std::string& key) {
    return CRYPTO_memcmp(ComputeSignature(key, message).data(), &datagram[message.size()],
                         kSignatureBytes) == 0;
  });
  return is_authentic ? std::optional(message) : std::nullopt;
}

std::string Keyring::fingerprint() const {
  return Fingerprint(keys_.front());
}

}  // namespace holdfast::gossip
