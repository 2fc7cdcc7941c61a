// What a command of Redis is given, and what it answers.
#pragma once

#include <algorithm>
#include <charconv>
#include <cstdint>
#include <optional>
#include <span>
#include <string>
#include <string_view>
#include <vector>

namespace holdfast::redis_locks {

// With the name first.
using Words = std::span<const std::string_view>;

struct Value {  // NOLINT(misc-no-recursion)
  // kPushes: each item is an answer by itself.
  enum class Is : std::uint8_t {
    kNull,
    kNullArray,
    kInteger,
    kBytes,
    kStatus,
    kError,
    kArray,
    kPushes
  };

  static Value Integer(std::int64_t number) { return {Is::kInteger, number}; }
  static Value Bytes(std::string_view bytes) { return {Is::kBytes, 0, std::string(bytes)}; }
  static Value Ok() { return {Is::kStatus, 0, "OK"}; }
  // Its first word is the code.
  static Value Error(std::string text) { return {Is::kError, 0, std::move(text)}; }
  static Value Array(std::vector<Value> items = {}) {
    return {Is::kArray, 0, {}, std::move(items)};
  }
  bool failed() const { return is == Is::kError; }

  Is is = Is::kNull;
  std::int64_t number = 0;
  std::string text = {};
  std::vector<Value> items = {};
};

inline bool IsWord(std::string_view word, std::string_view capitals) {
  return std::equal(
      word.begin(), word.end(), capitals.begin(), capitals.end(),
      [](char any, char capital) { return any == capital || any == capital + ('a' - 'A'); });
}

inline std::optional<std::int64_t> IntegerOf(std::string_view word) {
  std::int64_t number = 0;
  const auto [end, error] = std::from_chars(word.begin(), word.end(), number);
  return error == std::errc() && end == word.end() ? std::optional(number) : std::nullopt;
}

inline Value NoInteger() {
  return Value::Error("ERR value is not an integer or out of range");
}

}  // namespace holdfast::redis_locks
