// Creates, checks and hashes bearer tokens. A server needs only the hash of a token.
#pragma once

#include <array>
#include <cstdint>
#include <optional>
#include <string>
#include <string_view>

namespace holdfast::auth {

// The SHA-256 of a token.
using TokenHash = std::array<std::uint8_t, 32>;

// Returns 256 random bits as hexadecimal digits.
std::string CreateToken();

TokenHash HashOfToken(std::string_view token);

// These convert to and from 64 hexadecimal digits. The parser accepts either case.
std::string FormatTokenHash(const TokenHash& hash);
std::optional<TokenHash> ParseTokenHash(std::string_view digits);

// A line of a token file is a token, or "sha256:" and the hash of one.
std::string LineOfHash(const TokenHash& hash);
TokenHash HashOfLine(std::string_view line);

}  // namespace holdfast::auth
