// Parses the options of SET, and sets a key if their condition holds.
#include "service/redis_locks/set_commands.h"

#include <array>
#include <utility>

#include <fmt/core.h>

#include "common/base/lock_name.h"

namespace holdfast::redis_locks {
namespace {

struct SetOptions {
  enum class Condition : std::uint8_t { kAlways, kAbsent, kPresent, kEqual };
  Condition condition = Condition::kAlways;
  std::string_view expected;
  Duration ttl{};
  bool keeps_ttl = false;
  bool returns_old_value = false;
};

Value UnconditionalSetError() {
  return Value::Error(
      "ERR Holdfast stores locks, not data: SET needs NX, XX or IFEQ, unless a script has first "
      "found the key absent or read its value",
      Refusal::kUnconditionalWrite);
}

Value InvalidExpiryError() {
  return Value::Error(
      "ERR invalid expire time: a lock lasts from 1 ms to its namespace's "
      "redis_ttl_max, which is at most 365 days",
      Refusal::kExpiry);
}

std::optional<ExpiryFormat> FindExpiryOption(std::string_view argument) {
  constexpr auto kOptions = std::to_array<std::pair<std::string_view, ExpiryFormat>>(
      {{"PX", {1, false}}, {"EX", {1000, false}}, {"PXAT", {1, true}}, {"EXAT", {1000, true}}});
  for (const auto& [name, format] : kOptions) {
    if (EqualsKeyword(argument, name)) {
      return format;
    }
  }
  return std::nullopt;
}

std::optional<Value> ParseSetOptions(Arguments arguments, WallTime now, SetOptions& options) {
  using Condition = SetOptions::Condition;
  for (std::size_t at = 0; at < arguments.size(); ++at) {
    const std::string_view argument = arguments[at];
    const bool more = at + 1 < arguments.size();
    const bool has_expiry = options.ttl != Duration{} || options.keeps_ttl;
    if (options.condition == Condition::kAlways &&
        (EqualsKeyword(argument, "NX") || EqualsKeyword(argument, "XX"))) {
      options.condition = EqualsKeyword(argument, "NX") ? Condition::kAbsent : Condition::kPresent;
    } else if (options.condition == Condition::kAlways && more && EqualsKeyword(argument, "IFEQ")) {
      options.condition = Condition::kEqual;
      options.expected = arguments[++at];
    } else if (const auto format = FindExpiryOption(argument); format && more && !has_expiry) {
      const auto count = ParseInteger(arguments[++at]);
      if (!count || *count <= 0) {
        return count ? InvalidExpiryError() : NotAnIntegerError();
      }
      if (auto failure = ToTtl(MillisUntil(*count, *format, now), options.ttl)) {
        return failure;
      }
    } else if (!has_expiry && EqualsKeyword(argument, "KEEPTTL")) {
      options.keeps_ttl = true;
    } else if (EqualsKeyword(argument, "GET")) {
      options.returns_old_value = true;
    } else {
      return Value::Error(
          "ERR syntax error; accepted: SET key value NX | XX | IFEQ old [GET] [PX ms | EX seconds "
          "| PXAT unix-ms | EXAT unix-seconds | KEEPTTL]");
    }
  }
  return std::nullopt;
}

bool ConditionHolds(WorkingSet& working_set, WorkingSet::Key key, std::string_view value,
                    const SetOptions& options) {
  switch (options.condition) {
    case SetOptions::Condition::kAlways:
      break;
    case SetOptions::Condition::kAbsent:
      return !working_set.Exists(key);
    case SetOptions::Condition::kPresent:
      return working_set.Equals(key, value) || working_set.Exists(key);
    case SetOptions::Condition::kEqual:
      return working_set.Equals(key, options.expected);
  }
  return working_set.IsKnown(key);
}

Value SetIf(CommandContext& context, std::string_view name, std::string_view value,
            const SetOptions& options) {
  WorkingSet& working_set = context.working_set;
  const WorkingSet::Key key = working_set.Find(name);
  if (auto failure = ValidateKeyAndValue(key, value)) {
    return *failure;
  }
  const bool condition_holds = ConditionHolds(working_set, key, value, options);
  Value old;
  if (options.returns_old_value && working_set.Exists(key)) {
    // A write must not get its right from the value that it returns afterwards.
    old = Value::Bytes(condition_holds ? working_set.Peek(key) : working_set.ValueOf(key));
  }
  // The namespace may no longer allow endless locks, and the new lease would then end unnoticed.
  if (condition_holds && options.keeps_ttl && working_set.Exists(key) &&
      working_set.Peek(key) != value && core::IsEndless(working_set.TimeToLive(key))) {
    return Value::Error("ERR KEEPTTL cannot give an endless lock a new value", Refusal::kExpiry);
  }
  if (condition_holds && (options.keeps_ttl ? working_set.PutKeepingTtl(key, value)
                                            : working_set.Put(key, value, options.ttl))) {
    return options.returns_old_value ? old : Value::Ok();
  }
  if (options.condition == SetOptions::Condition::kAlways) {
    return UnconditionalSetError();
  }
  // If the condition holds, the old value would tell the client that its write has succeeded.
  return condition_holds ? Value() : old;
}

}  // namespace

std::int64_t MillisUntil(std::int64_t count, ExpiryFormat format, WallTime now) {
  const std::int64_t millis =
      std::clamp<std::int64_t>(count, 0, INT64_MAX / format.unit_millis) * format.unit_millis;
  return std::max<std::int64_t>(
      millis - (format.is_absolute ? ToMillis(now.time_since_epoch()) : 0), 0);
}

// A TTL below the minimum is rounded up. One above the maximum is refused, because shortening it
// would let the holder act after its lock has expired. The core checks the namespace's own limit.
std::optional<Value> ToTtl(std::int64_t millis, Duration& ttl) {
  if (millis > ToMillis(core::kKeyTtlMax)) {
    return InvalidExpiryError();
  }
  ttl = std::max(Millis(millis), core::kKeyTtlMin);
  return std::nullopt;
}

std::optional<Value> ValidateKeyAndValue(WorkingSet::Key key, std::string_view value) {
  if (key == WorkingSet::kNoLock) {
    return Value::Error(fmt::format("ERR a lock key must have 1 to {} bytes", kLockKeyBytesMax),
                        Refusal::kKeyOrValue);
  }
  if (value.size() > core::kKeyValueBytesMax) {
    return Value::Error(
        fmt::format("ERR a lock value must have at most {} bytes", core::kKeyValueBytesMax),
        Refusal::kKeyOrValue);
  }
  return std::nullopt;
}

Value Set(CommandContext& context, Arguments arguments) {
  SetOptions options;
  if (auto failure = ParseSetOptions(arguments.subspan(3), context.now, options)) {
    return *failure;
  }
  const bool is_probe = options.condition == SetOptions::Condition::kAlways && context.in_script &&
                        IsSymfonyProbe(arguments[1]);
  return is_probe ? Value::Ok() : SetIf(context, arguments[1], arguments[2], options);
}

Value SetAll(CommandContext& context, Arguments arguments) {
  if (arguments.size() % 2 == 0) {
    return *CheckArity(0, arguments);
  }
  for (std::size_t at = 1; at < arguments.size(); at += 2) {
    if (Value set = SetIf(context, arguments[at], arguments[at + 1], {}); set.is_error()) {
      return set;
    }
  }
  return Value::Ok();
}

Value SetAllIfAbsent(CommandContext& context, Arguments arguments) {
  bool any = false;
  for (std::size_t at = 1; at < arguments.size(); at += 2) {
    any = context.working_set.Exists(context.working_set.Find(arguments[at])) || any;
  }
  const Value set = any && arguments.size() % 2 == 1 ? Value() : SetAll(context, arguments);
  return set.is_error() ? set : Value::Integer(any ? 0 : 1);
}

}  // namespace holdfast::redis_locks
