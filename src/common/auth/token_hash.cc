#include "common/auth/token_hash.h"

#include <algorithm>
#include <cctype>

#include "common/base/hex.h"
#include "common/base/id.h"
#include "common/base/sha256.h"

namespace holdfast::auth {
namespace {

constexpr std::string_view kHashPrefix = "sha256:";

}  // namespace

std::string CreateToken() {
  return ToHex(RandomId()) + ToHex(RandomId());
}

bool IsCommentOrRuler(std::string_view text) {
  return text.starts_with('#') ||
         std::ranges::none_of(text, [](unsigned char c) { return std::isalnum(c) != 0; });
}

bool IsToken(std::string_view text) {
  return !IsCommentOrRuler(text) && text.size() >= 16 && text.size() <= 4096 &&
         text.front() != ' ' && text.back() != ' ' &&
         std::all_of(text.begin(), text.end(), [](char c) { return c >= ' ' && c <= '~'; });
}

TokenHash HashOfToken(std::string_view token) {
  return Sha256(token);
}

std::optional<TokenHash> ParseTokenHash(std::string_view digits) {
  std::string lower(digits);
  std::transform(lower.begin(), lower.end(), lower.begin(), [](char c) {
    return c >= 'A' && c <= 'F' ? static_cast<char>(c - 'A' + 'a') : c;
  });
  TokenHash hash{};
  return DecodeHex(lower, hash) ? std::optional(hash) : std::nullopt;
}

std::string LineOfHash(const TokenHash& hash) {
  return std::string(kHashPrefix) + FormatTokenHash(hash);
}

TokenHash HashOfLine(std::string_view line) {
  const std::optional<TokenHash> hash = line.starts_with(kHashPrefix)
                                            ? ParseTokenHash(line.substr(kHashPrefix.size()))
                                            : std::nullopt;
  return hash.has_value() ? *hash : HashOfToken(line);
}

}  // namespace holdfast::auth
