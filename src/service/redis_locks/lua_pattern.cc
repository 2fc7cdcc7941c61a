// Parses a Lua pattern into items, and matches them by backtracking.
#include "service/redis_locks/lua_pattern.h"

#include <algorithm>
#include <string>

namespace holdfast::redis_locks {
namespace {

constexpr std::size_t kCapturesMax = 32;

struct PatternItem {
  enum class Type : std::uint8_t {
    kByte,  // This matches one byte, with a literal, a dot, a class or a set.
    kOpen,
    kClose,
    kPosition,
    kBackReference,
    kBalanced,
    kFrontier,
    kEnd
  };
  Type type = Type::kByte;
  // This is the item's text for kByte, the set for kFrontier, and the two bytes for kBalanced.
  std::string_view text = {};
  std::size_t capture = 0;  // Captures are counted from 1.
  char repeat = 0;          // This is one of "*+-?", or 0.
  bool is_literal = false;
};
using ItemType = PatternItem::Type;

// Returns whether the byte is in the class that follows a %. Any other byte stands for itself.
bool IsInLuaClass(char name, char byte) {
  const bool negated = name >= 'A' && name <= 'Z';
  const bool lower = byte >= 'a' && byte <= 'z';
  const bool upper = byte >= 'A' && byte <= 'Z';
  const bool digit = byte >= '0' && byte <= '9';
  const bool graphic = byte > ' ' && byte <= '~';
  switch (negated ? name - 'A' + 'a' : name) {
    case 'a':
      return (lower || upper) != negated;
    case 'c':
      return (static_cast<unsigned char>(byte) < ' ' || byte == '\x7f') != negated;
    case 'd':
      return digit != negated;
    case 'g':
      return graphic != negated;
    case 'l':
      return lower != negated;
    case 'p':
      return (graphic && !lower && !upper && !digit) != negated;
    case 's':
      return (byte == ' ' || (byte >= '\t' && byte <= '\r')) != negated;
    case 'u':
      return upper != negated;
    case 'w':
      return (lower || upper || digit) != negated;
    case 'x':
      return (digit || (byte >= 'a' && byte <= 'f') || (byte >= 'A' && byte <= 'F')) != negated;
    case 'z':
      return (byte == '\0') != negated;
    default:
      return name == byte;
  }
}

// `set` includes its brackets.
bool IsInLuaSet(std::string_view set, char byte) {
  const bool negated = set[1] == '^';
  const auto code = [](char c) { return static_cast<unsigned char>(c); };
  bool found = false;
  for (std::size_t at = negated ? 2 : 1; at + 1 < set.size() && !found; ++at) {
    if (set[at] == '%') {
      found = IsInLuaClass(set[++at], byte);
    } else if (set[at + 1] == '-' && at + 3 < set.size()) {
      found = code(set[at]) <= code(byte) && code(byte) <= code(set[at + 2]);
      at += 2;
    } else {
      found = set[at] == byte;
    }
  }
  return found != negated;
}

// Returns the length of the literal, class or set at the front, or 0 if it is incomplete.
std::size_t LengthOfByteItem(std::string_view pattern) {
  if (!pattern.starts_with('[')) {
    const std::size_t length = pattern.starts_with('%') ? 2 : 1;
    return length <= pattern.size() ? length : 0;
  }
  const std::size_t first = pattern.starts_with("[^") ? 2 : 1;
  for (std::size_t at = first; at < pattern.size(); at += pattern[at] == '%' ? 2 : 1) {
    if (pattern[at] == ']' && at > first) {
      return at + 1;
    }
  }
  return 0;
}

class PatternParser {
 public:
  // Returns false if the pattern is malformed.
  bool Parse(std::string_view pattern) {
    while (!pattern.empty()) {
      const std::size_t length = ParseItem(pattern, items_.emplace_back());
      if (length == 0 || captures_ > kCapturesMax) {
        return false;
      }
      pattern.remove_prefix(length);
    }
    return open_.empty();
  }
  void ParsePlain(std::string_view text) {
    for (std::size_t at = 0; at < text.size(); ++at) {
      items_.push_back({.text = text.substr(at, 1), .is_literal = true});
    }
  }
  const std::vector<PatternItem>& items() const { return items_; }
  std::size_t captures() const { return captures_; }

 private:
  // Returns the length of the first item, or 0 if it is malformed.
  std::size_t ParseItem(std::string_view rest, PatternItem& item) {
    if (rest.starts_with("()")) {
      item = {.type = ItemType::kPosition, .capture = ++captures_};
      return 2;
    }
    if (rest.starts_with('(')) {
      item = {.type = ItemType::kOpen, .capture = open_.emplace_back(++captures_)};
      return 1;
    }
    if (rest.starts_with(')')) {
      if (open_.empty()) {
        return 0;
      }
      item = {.type = ItemType::kClose, .capture = open_.back()};
      open_.pop_back();
      return 1;
    }
    if (rest == "$") {
      item.type = ItemType::kEnd;
      return 1;
    }
    if (rest.starts_with("%b")) {
      item = {.type = ItemType::kBalanced, .text = rest.substr(2, 2)};
      return item.text.size() == 2 ? 4 : 0;
    }
    if (rest.starts_with("%f")) {
      rest.remove_prefix(2);
      item = {.type = ItemType::kFrontier, .text = rest.substr(0, LengthOfByteItem(rest))};
      return item.text.starts_with('[') ? 2 + item.text.size() : 0;
    }
    if (rest.size() > 1 && rest[0] == '%' && rest[1] >= '0' && rest[1] <= '9') {
      item = {.type = ItemType::kBackReference, .capture = static_cast<std::size_t>(rest[1] - '0')};
      const bool is_open = std::find(open_.begin(), open_.end(), item.capture) != open_.end();
      return item.capture >= 1 && item.capture <= captures_ && !is_open ? 2 : 0;
    }
    item.text = rest.substr(0, LengthOfByteItem(rest));
    item.is_literal = item.text.size() == 1 && item.text != ".";
    if (item.text.empty() || rest.substr(item.text.size(), 1).find_first_of("*+-?") != 0) {
      return item.text.size();
    }
    item.repeat = rest[item.text.size()];
    return item.text.size() + 1;
  }

  std::vector<PatternItem> items_;
  std::vector<std::size_t> open_;  // These captures are not closed yet.
  std::size_t captures_ = 0;
};

class PatternMatcher {
 public:
  PatternMatcher(const PatternParser& parsed, std::string_view text, std::int64_t& budget)
      : items_(parsed.items()), text_(text), budget_(budget), spans_(parsed.captures() + 1) {}

  bool MatchesAt(std::size_t at) {
    spans_[0].begin = at;
    return MatchRest(0, at);
  }
  const std::vector<TextSpan>& spans() const { return spans_; }

 private:
  bool MatchesByte(const PatternItem& item, std::size_t at) {
    budget_ -= std::ssize(item.text);
    if (at >= text_.size()) {
      return false;
    }
    if (item.is_literal || item.text.size() == 1) {
      return !item.is_literal || item.text[0] == text_[at];
    }
    return item.text[0] == '%' ? IsInLuaClass(item.text[1], text_[at])
                               : IsInLuaSet(item.text, text_[at]);
  }

  // Each level of the recursion is for one repeated item, so the pattern's length bounds its depth.
  bool MatchRest(std::size_t index, std::size_t at) {  // NOLINT(misc-no-recursion)
    for (; index < items_.size(); ++index) {
      if (--budget_ < 0) {
        return false;
      }
      if (items_[index].repeat != 0) {
        return MatchRepeated(index, at);
      }
      if (!Advance(items_[index], at)) {
        return false;
      }
    }
    spans_[0].end = at;
    return true;
  }

  bool MatchRepeated(std::size_t index, std::size_t at) {  // NOLINT(misc-no-recursion)
    const PatternItem& item = items_[index];
    if (item.repeat == '-') {
      for (; !MatchRest(index + 1, at); ++at) {
        if (budget_ < 0 || !MatchesByte(item, at)) {
          return false;
        }
      }
      return true;
    }
    std::size_t count = 0;
    while (budget_ >= 0 && (item.repeat != '?' || count == 0) && MatchesByte(item, at + count)) {
      ++count;
    }
    for (; count > 0 && budget_ >= 0; --count) {
      if (MatchRest(index + 1, at + count)) {
        return true;
      }
    }
    return item.repeat != '+' && MatchRest(index + 1, at);
  }

  // Matches an item that is not repeated, and moves `at` behind it.
  bool Advance(const PatternItem& item, std::size_t& at) {
    TextSpan& capture = spans_[item.capture];
    switch (item.type) {
      case ItemType::kByte:
        return MatchesByte(item, at++);
      case ItemType::kOpen:
      case ItemType::kPosition:
        capture = {at, at, item.type == ItemType::kPosition};
        return true;
      case ItemType::kClose:
        capture.end = at;
        return true;
      case ItemType::kBackReference: {
        const std::string_view earlier = text_.substr(capture.begin, capture.end - capture.begin);
        const bool repeats = !capture.is_position && text_.substr(at).starts_with(earlier);
        budget_ -= std::ssize(earlier);
        at += earlier.size();
        return repeats;
      }
      case ItemType::kBalanced:
        return AdvanceOverBalanced(item.text, at);
      case ItemType::kFrontier:
        budget_ -= 2 * std::ssize(item.text);
        return !IsInLuaSet(item.text, at == 0 ? '\0' : text_[at - 1]) &&
               IsInLuaSet(item.text, at == text_.size() ? '\0' : text_[at]);
      case ItemType::kEnd:
        break;
    }
    return at == text_.size();
  }

  bool AdvanceOverBalanced(std::string_view pair, std::size_t& at) {
    if (!text_.substr(at).starts_with(pair[0])) {
      return false;
    }
    int depth = 1;
    for (++at; at < text_.size() && depth > 0; ++at, --budget_) {
      depth += text_[at] == pair[1] ? -1 : text_[at] == pair[0] ? 1 : 0;
    }
    return depth == 0;
  }

  const std::vector<PatternItem>& items_;
  const std::string_view text_;
  std::int64_t& budget_;
  std::vector<TextSpan> spans_;  // The whole match comes first.
};

}  // namespace

Result<std::vector<TextSpan>> FindLuaPattern(const PatternSearch& search, std::int64_t& budget) {
  const bool anchored = !search.is_plain && search.pattern.starts_with('^');
  budget -= 4 * std::ssize(search.pattern);
  PatternParser parser;
  if (search.is_plain) {
    parser.ParsePlain(search.pattern);
  } else if (!parser.Parse(search.pattern.substr(anchored ? 1 : 0))) {
    return InvalidArgument("pattern", "a Lua pattern with at most 32 captures",
                           "malformed pattern");
  }
  PatternMatcher matcher(parser, search.text, budget);
  const std::size_t last = std::min(anchored ? search.from : SIZE_MAX, search.text.size());
  for (std::size_t at = search.from; at <= last && budget >= 0; ++at) {
    if (matcher.MatchesAt(at)) {
      return matcher.spans();
    }
  }
  return std::vector<TextSpan>();
}

}  // namespace holdfast::redis_locks
