// The arguments of a Redis command, the value that it replies with, and helpers to parse arguments.
#pragma once

#include <algorithm>
#include <charconv>
#include <cstdint>
#include <optional>
#include <span>
#include <string>
#include <string_view>
#include <vector>

#include "service/redis_locks/refusal.h"

namespace holdfast::redis_locks {

// The first argument is the name of the command.
using Arguments = std::span<const std::string_view>;

// A Redis reply, independent of the protocol version.
struct Value {  // NOLINT(misc-no-recursion)
  // kPushes is a list of items that are each sent as a separate reply.
  enum class Type : std::uint8_t {
    kNull,
    kNullArray,
    kInteger,
    kBytes,
    kStatus,
    kError,
    kArray,
    kPushes
  };

  static Value Integer(std::int64_t number) { return {Type::kInteger, number}; }
  static Value Bytes(std::string_view bytes) { return {Type::kBytes, 0, std::string(bytes)}; }
  static Value Ok() { return {Type::kStatus, 0, "OK"}; }
  // The first word of `text` is the error code, such as ERR.
  static Value Error(std::string text, Refusal refusal = Refusal::kInvalidCommand) {
    return {Type::kError, 0, std::move(text), {}, refusal};
  }
  static Value Array(std::vector<Value> items = {}) {
    return {Type::kArray, 0, {}, std::move(items)};
  }
  bool is_error() const { return type == Type::kError; }

  Type type = Type::kNull;
  std::int64_t number = 0;
  std::string text = {};
  std::vector<Value> items = {};
  // For an error, this says how it is counted. It is kNone if the error is not a refusal.
  Refusal refusal = Refusal::kNone;
};

// Compares an argument with an upper-case keyword, ignoring the case of the argument.
inline bool EqualsKeyword(std::string_view argument, std::string_view keyword) {
  return std::equal(
      argument.begin(), argument.end(), keyword.begin(), keyword.end(),
      [](char actual, char upper) { return actual == upper || actual == upper + ('a' - 'A'); });
}

inline std::optional<std::int64_t> ParseInteger(std::string_view argument) {
  std::int64_t number = 0;
  const auto [end, error] = std::from_chars(argument.begin(), argument.end(), number);
  return error == std::errc() && end == argument.end() ? std::optional(number) : std::nullopt;
}

// Returns whether these are valid options of FLUSHDB or SCRIPT FLUSH. Both modes are synchronous.
inline bool IsFlushMode(Arguments options) {
  return options.empty() || (options.size() == 1 && (EqualsKeyword(options[0], "SYNC") ||
                                                     EqualsKeyword(options[0], "ASYNC")));
}

inline Value NotAnIntegerError() {
  return Value::Error("ERR value is not an integer or out of range");
}

}  // namespace holdfast::redis_locks
