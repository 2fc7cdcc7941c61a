// Searches a text for a Lua pattern within a budget. Lua's own matcher cannot be interrupted, and a
// pattern that backtracks can keep it busy for hours.
#pragma once

#include <cstddef>
#include <cstdint>
#include <string_view>
#include <vector>

#include "holdfast/result.h"

namespace holdfast::redis_locks {

// The bytes of a text from `begin` up to, but not including, `end`.
struct TextSpan {
  std::size_t begin = 0;
  std::size_t end = 0;
  bool is_position = false;  // The capture () stands for a position and not for a text.
};

struct PatternSearch {
  std::string_view text;
  std::string_view pattern;
  std::size_t from = 0;
  bool is_plain = false;  // No byte of the pattern has a special meaning.
};

// Returns the first match followed by its captures, or no spans if there is no match. It subtracts
// about one from `budget` for each comparison, and gives up when that is negative. A malformed
// pattern is kInvalidArgument.
Result<std::vector<TextSpan>> FindLuaPattern(const PatternSearch& search, std::int64_t& budget);

}  // namespace holdfast::redis_locks
