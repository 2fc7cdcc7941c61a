// Matches the glob patterns of SCAN, KEYS and PSUBSCRIBE, which have *, ?, [set] and \ escapes.
#pragma once

#include <cstddef>
#include <string>
#include <string_view>

namespace holdfast::redis_locks {

// A match takes time in proportion to the length of the text times that of the pattern's part from
// its first * on, so both the pattern and that part are limited.
inline constexpr std::size_t kGlobBytesMax = 256;
inline constexpr std::size_t kGlobTailBytesMax = 64;
inline constexpr const char* kGlobTooLongError =
    "ERR a pattern has at most 256 bytes, and at most 64 from its first * on";

inline bool IsGlobTooLong(std::string_view pattern) {
  const std::size_t star = pattern.find('*');
  return pattern.size() > kGlobBytesMax ||
         (star != std::string_view::npos && pattern.size() - star > kGlobTailBytesMax);
}

bool MatchesGlob(std::string_view pattern, std::string_view text);

// Returns a prefix of the escaped names of all keys that match the pattern. It may be empty.
std::string LockPrefixOfGlob(std::string_view pattern);

}  // namespace holdfast::redis_locks
