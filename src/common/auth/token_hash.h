// Creates, checks and hashes bearer tokens. A server needs only the hash of a token.
#pragma once

#include <optional>
#include <string>
#include <string_view>

#include "common/base/access.h"

namespace holdfast::auth {

// Returns 256 random bits as hexadecimal digits.
std::string CreateToken();

// An HTTP header could carry no other characters, and would lose the blanks.
inline constexpr const char* kTokenRule =
    "16 .. 4096 printable ASCII characters with a letter or digit, without blanks at the ends, and "
    "without # at the start";
bool IsToken(std::string_view text);

// Returns whether the text is a comment or a ruler. Anybody could guess one, so it is refused even
// if its hash is stored, as it is once a file with such a line has been imported.
bool IsCommentOrRuler(std::string_view text);

TokenHash HashOfToken(std::string_view token);

// Accepts 64 hexadecimal digits in either case.
std::optional<TokenHash> ParseTokenHash(std::string_view digits);

// A line of a token file is a token, or "sha256:" and the hash of one.
std::string LineOfHash(const TokenHash& hash);
TokenHash HashOfLine(std::string_view line);

}  // namespace holdfast::auth
