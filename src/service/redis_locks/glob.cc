// Implements glob patterns without recursion.
#include "service/redis_locks/glob.h"

#include <algorithm>
#include <optional>

#include "common/base/lock_name.h"

namespace holdfast::redis_locks {
namespace {

// Removes one literal byte, with its backslash if it has one, from the front of the pattern.
unsigned char TakeGlobLiteral(std::string_view& pattern) {
  if (pattern.size() > 1 && pattern.front() == '\\') {
    pattern.remove_prefix(1);
  }
  const auto literal = static_cast<unsigned char>(pattern.front());
  pattern.remove_prefix(1);
  return literal;
}

// Removes the first element of the pattern, which is not a *, and returns whether it matches.
bool TakeGlobElement(std::string_view& pattern, unsigned char byte) {
  if (pattern.front() == '?') {
    pattern.remove_prefix(1);
    return true;
  }
  if (pattern.front() != '[') {
    return TakeGlobLiteral(pattern) == byte;
  }
  const bool negated = pattern.starts_with("[^");
  pattern.remove_prefix(negated ? 2 : 1);
  bool found = false;
  while (!pattern.empty() && pattern.front() != ']') {
    const unsigned char first = TakeGlobLiteral(pattern);
    unsigned char last = first;
    if (pattern.size() > 1 && pattern.front() == '-') {
      pattern.remove_prefix(1);
      last = TakeGlobLiteral(pattern);
    }
    found = found || (byte >= std::min(first, last) && byte <= std::max(first, last));
  }
  pattern.remove_prefix(pattern.empty() ? 0 : 1);
  return found != negated;
}

}  // namespace

// After a mismatch it is enough to let the latest * take one more byte.
bool MatchesGlob(std::string_view pattern, std::string_view text) {
  std::optional<std::string_view> after_star;
  std::size_t star_end = 0;
  for (std::size_t at = 0; at < text.size();) {
    if (pattern.starts_with('*')) {
      pattern.remove_prefix(1);
      after_star = pattern;
      star_end = at;
    } else if (!pattern.empty() && TakeGlobElement(pattern, static_cast<unsigned char>(text[at]))) {
      ++at;
    } else if (after_star.has_value()) {
      pattern = *after_star;
      at = ++star_end;
    } else {
      return false;
    }
  }
  return pattern.find_first_not_of('*') == std::string_view::npos;
}

std::string LockPrefixOfGlob(std::string_view pattern) {
  std::string literal;
  while (!pattern.empty() && pattern.find_first_of("*?[") != 0) {
    literal += static_cast<char>(TakeGlobLiteral(pattern));
  }
  // Whether a slash or a dot is escaped depends on what follows it.
  literal.erase(literal.find_last_not_of("/.") + 1);
  return LockNameOfKey(literal);
}

}  // namespace holdfast::redis_locks
