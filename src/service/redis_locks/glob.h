// Matches the glob patterns of SCAN, KEYS and PSUBSCRIBE, which have *, ?, [set] and \ escapes.
#pragma once

#include <cstddef>
#include <string>
#include <string_view>

namespace holdfast::redis_locks {

// A match takes time in proportion to the product of both lengths, so patterns are limited.
inline constexpr std::size_t kGlobBytesMax = 256;
inline constexpr const char* kGlobTooLongError = "ERR a pattern has at most 256 bytes";

bool MatchesGlob(std::string_view pattern, std::string_view text);

// Returns a prefix of the escaped names of all keys that match the pattern. It may be empty.
std::string LockPrefixOfGlob(std::string_view pattern);

}  // namespace holdfast::redis_locks
