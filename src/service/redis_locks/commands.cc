// Implements the Redis commands that lock libraries use. docs/reference/redis.md lists how
// they differ from Redis.
#include "service/redis_locks/commands.h"

#include <array>

#include <fmt/core.h>

#include "common/base/lock_name.h"
#include "common/base/text.h"
#include "service/core/limits.h"

namespace holdfast::redis_locks {
namespace {

using Key = WorkingSet::Key;
using Failure = std::optional<Value>;

Value BooleanReply(bool value) {
  return Value::Integer(value ? 1 : 0);
}

Value UnconditionalSetError() {
  return Value::Error(
      "ERR Holdfast stores locks, not data: SET needs NX, XX or IFEQ, unless a script has first "
      "found the key absent or read its value");
}

Failure ValidateKeyAndValue(Key key, std::string_view value) {
  if (key == WorkingSet::kNoLock) {
    return Value::Error(fmt::format("ERR a lock key must have 1 to {} bytes", kLockKeyBytesMax));
  }
  if (value.size() > core::kKeyValueBytesMax) {
    return Value::Error(
        fmt::format("ERR a lock value must have at most {} bytes", core::kKeyValueBytesMax));
  }
  return std::nullopt;
}

// A TTL below the minimum is rounded up. One above the maximum is refused, because shortening it
// would let the holder act after its lock has expired.
Failure ParseTtl(std::int64_t count, Duration unit, Duration& ttl) {
  if (count <= 0 || count > core::kKeyTtlMax / unit) {
    return Value::Error("ERR invalid expire time: a lock lasts from 1 ms to 24 hours");
  }
  ttl = std::max(count * unit, core::kKeyTtlMin);
  return std::nullopt;
}

struct SetOptions {
  enum class Condition : std::uint8_t { kAlways, kAbsent, kPresent, kEqual };
  Condition condition = Condition::kAlways;
  std::string_view expected;
  Duration ttl{};
};

Failure ParseSetOptions(Arguments arguments, SetOptions& options) {
  using Condition = SetOptions::Condition;
  for (std::size_t at = 0; at < arguments.size(); ++at) {
    const std::string_view argument = arguments[at];
    const bool more = at + 1 < arguments.size();
    if (options.condition == Condition::kAlways &&
        (EqualsKeyword(argument, "NX") || EqualsKeyword(argument, "XX"))) {
      options.condition = EqualsKeyword(argument, "NX") ? Condition::kAbsent : Condition::kPresent;
    } else if (options.condition == Condition::kAlways && more && EqualsKeyword(argument, "IFEQ")) {
      options.condition = Condition::kEqual;
      options.expected = arguments[++at];
    } else if (options.ttl == Duration{} && more &&
               (EqualsKeyword(argument, "PX") || EqualsKeyword(argument, "EX"))) {
      const auto count = ParseInteger(arguments[++at]);
      if (Failure failure =
              count ? ParseTtl(*count, EqualsKeyword(argument, "PX") ? Millis(1) : Seconds(1),
                               options.ttl)
                    : NotAnIntegerError()) {
        return failure;
      }
    } else {
      return Value::Error(
          "ERR syntax error; accepted: SET key value NX | XX | IFEQ old [PX ms | EX seconds]");
    }
  }
  return std::nullopt;
}

Value SetIf(CommandContext& context, std::string_view name, std::string_view value,
            const SetOptions& options) {
  WorkingSet& working_set = context.working_set;
  const Key key = working_set.Find(name);
  if (Failure failure = ValidateKeyAndValue(key, value)) {
    return *failure;
  }
  bool condition_holds = false;
  switch (options.condition) {
    case SetOptions::Condition::kAlways:
      return working_set.IsKnown(key) && working_set.Put(key, value, options.ttl)
                 ? Value::Ok()
                 : UnconditionalSetError();
    case SetOptions::Condition::kAbsent:
      condition_holds = !working_set.Exists(key);
      break;
    case SetOptions::Condition::kPresent:
      condition_holds = working_set.Equals(key, value) || working_set.Exists(key);
      break;
    case SetOptions::Condition::kEqual:
      condition_holds = working_set.Equals(key, options.expected);
      break;
  }
  return condition_holds && working_set.Put(key, value, options.ttl) ? Value::Ok() : Value();
}

Value Set(CommandContext& context, Arguments arguments) {
  SetOptions options;
  const Failure failure = ParseSetOptions(arguments.subspan(3), options);
  return failure ? *failure : SetIf(context, arguments[1], arguments[2], options);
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
  return set.is_error() ? set : BooleanReply(!any);
}

// Returns the value of the key, or a fencing token: KEY#VALUE is the token of KEY while VALUE holds
// it, and KEY# is the token of any holder. Both KEY and VALUE may contain '#' themselves.
Value ValueOrToken(WorkingSet& working_set, std::string_view name) {
  if (const Key key = working_set.Find(name); working_set.Exists(key)) {
    return Value::Bytes(working_set.ValueOf(key));
  }
  // Each place that is tried counts towards the number of keys that one command may use.
  constexpr std::size_t kSeparatorsMax = 86;
  std::size_t separators = 0;
  for (std::size_t at = name.find('#'); at <= kLockKeyBytesMax && ++separators <= kSeparatorsMax;
       at = name.find('#', at + 1)) {
    const Key key = working_set.Find(name.substr(0, at));
    const std::string_view value = name.substr(at + 1);
    if ((value.empty() ? working_set.Exists(key) : working_set.Equals(key, value)) &&
        working_set.TokenOf(key) != 0) {
      return Value::Bytes(std::to_string(working_set.TokenOf(key)));
    }
  }
  return {};
}

Value Get(CommandContext& context, Arguments arguments) {
  return ValueOrToken(context.working_set, arguments[1]);
}

Value GetAll(CommandContext& context, Arguments arguments) {
  Value all = Value::Array();
  for (const std::string_view name : arguments.subspan(1)) {
    all.items.push_back(ValueOrToken(context.working_set, name));
  }
  return all;
}

Value GetRange(CommandContext& context, Arguments arguments) {
  const auto from = ParseInteger(arguments[2]);
  const auto to = ParseInteger(arguments[3]);
  if (!from || !to) {
    return NotAnIntegerError();
  }
  const std::string value = Get(context, arguments).text;
  const auto to_index = [&](std::int64_t at) {
    return static_cast<std::size_t>(at < 0 ? std::max<std::int64_t>(std::ssize(value) + at, 0)
                                           : at);
  };
  const bool empty = (*from < 0 && *from > *to) || to_index(*from) > to_index(*to) ||
                     to_index(*from) >= value.size();
  return Value::Bytes(empty ? ""
                            : value.substr(to_index(*from), to_index(*to) - to_index(*from) + 1));
}

Value Delete(CommandContext& context, Arguments arguments) {
  return Value::Integer(
      std::count_if(arguments.begin() + 1, arguments.end(), [&](std::string_view name) {
        return context.working_set.Erase(context.working_set.Find(name));
      }));
}

Value DeleteIf(CommandContext& context, Arguments arguments) {
  if (arguments.size() == 2) {
    return Delete(context, arguments);
  }
  if (arguments.size() != 4 || !EqualsKeyword(arguments[2], "IFEQ")) {
    return Value::Error("ERR syntax error; accepted: DELEX key [IFEQ value]");
  }
  const Key key = context.working_set.Find(arguments[1]);
  return BooleanReply(context.working_set.Equals(key, arguments[3]) &&
                      context.working_set.Erase(key));
}

Value Exists(CommandContext& context, Arguments arguments) {
  if (!context.in_script) {
    context.working_set.RequireFreshRead();
  }
  return Value::Integer(
      std::count_if(arguments.begin() + 1, arguments.end(), [&](std::string_view name) {
        return context.working_set.Exists(context.working_set.Find(name));
      }));
}

template <std::int64_t kUnitMillis>
Value TimeLeft(CommandContext& context, Arguments arguments) {
  const Key key = context.working_set.Find(arguments[1]);
  return Value::Integer(context.working_set.Exists(key)
                            ? (ToMillis(context.working_set.TimeToLive(key)) + kUnitMillis / 2) /
                                  kUnitMillis
                            : -2);
}

template <std::int64_t kUnitMillis>
Value Expire(CommandContext& context, Arguments arguments) {
  const auto count = ParseInteger(arguments[2]);
  if (!count || *count <= 0) {
    return count ? Delete(context, arguments.first(2)) : NotAnIntegerError();
  }
  Duration ttl{};
  const Failure failure = ParseTtl(*count, Millis(kUnitMillis), ttl);
  return failure ? *failure
                 : BooleanReply(
                       context.working_set.SetTtl(context.working_set.Find(arguments[1]), ttl));
}

Value Persist(CommandContext& context, Arguments arguments) {
  return BooleanReply(context.working_set.SetTtl(context.working_set.Find(arguments[1]), {}));
}

Value CallFromScript(CommandContext& context, Arguments arguments) {
  const Command* command = FindCommand(arguments[0]);
  if (command != nullptr && command->keys != Command::Keys::kScript) {
    return Execute(*command, context, arguments);
  }
  std::string text =
      fmt::format("ERR unknown command '{}' in a script: Holdfast stores only locks, and accepts",
                  arguments[0].substr(0, 64));
  for (const Command& known : Commands()) {
    text += known.keys == Command::Keys::kScript ? "" : fmt::format(" {}", known.name);
  }
  return Value::Error(text);
}

Value Eval(CommandContext& context, Arguments arguments) {
  const auto count = ParseInteger(arguments[2]);
  if (!count || *count < 0 || *count > std::ssize(arguments) - 3) {
    return Value::Error("ERR the number of keys must be from 0 to the number of arguments");
  }
  const Arguments keys = arguments.subspan(3, static_cast<std::size_t>(*count));
  const Result<const Script*> script = EqualsKeyword(arguments[0], "EVAL")
                                           ? context.scripts.GetOrCompile(arguments[1])
                                           : context.scripts.FindBySha1(arguments[1]);
  if (!script.ok() || *script == nullptr) {
    return Value::Error(script.ok() ? "NOSCRIPT No matching script. Please use EVAL."
                                    : "ERR " + script.error().message);
  }
  CommandContext inner{context.working_set, context.scripts, true};
  return context.scripts.Run(**script, keys, arguments.subspan(3 + keys.size()),
                             [&](Arguments call) { return CallFromScript(inner, call); });
}

Value ScriptCommand(CommandContext& context, Arguments arguments) {
  if (EqualsKeyword(arguments[1], "LOAD") && arguments.size() == 3) {
    const Result<const Script*> script = context.scripts.Load(arguments[2]);
    return script.ok() ? Value::Bytes((*script)->sha1)
                       : Value::Error("ERR " + script.error().message);
  }
  if (!EqualsKeyword(arguments[1], "EXISTS") || arguments.size() < 3) {
    return Value::Error(
        "ERR unknown subcommand; accepted: SCRIPT LOAD text, SCRIPT EXISTS sha1 ...");
  }
  Value all = Value::Array();
  for (const std::string_view sha1 : arguments.subspan(2)) {
    all.items.push_back(BooleanReply(context.scripts.FindBySha1(sha1) != nullptr));
  }
  return all;
}

}  // namespace

std::span<const Command> Commands() {
  using Keys = Command::Keys;
  static constexpr auto kCommands = std::to_array<Command>({
      {"SET", -3, Keys::kFirst, Set},
      {"GET", 2, Keys::kFirst, Get},
      {"DEL", -2, Keys::kAll, Delete},
      {"EVALSHA", -3, Keys::kScript, Eval},
      {"EVAL", -3, Keys::kScript, Eval},
      {"EXISTS", -2, Keys::kAll, Exists},
      {"PEXPIRE", 3, Keys::kFirst, Expire<1>},
      {"EXPIRE", 3, Keys::kFirst, Expire<1000>},
      {"PERSIST", 2, Keys::kFirst, Persist},
      {"PTTL", 2, Keys::kFirst, TimeLeft<1>},
      {"TTL", 2, Keys::kFirst, TimeLeft<1000>},
      {"SETNX", 3, Keys::kFirst, SetAllIfAbsent},
      {"DELEX", -2, Keys::kFirst, DeleteIf},
      {"UNLINK", -2, Keys::kAll, Delete},
      {"GETRANGE", 4, Keys::kFirst, GetRange},
      {"MGET", -2, Keys::kAll, GetAll},
      {"MSET", -3, Keys::kPairs, SetAll},
      {"MSETNX", -3, Keys::kPairs, SetAllIfAbsent},
      {"SCRIPT", -2, Keys::kScript, ScriptCommand},
  });
  return kCommands;
}

const Command* FindCommand(std::string_view name) {
  for (const Command& command : Commands()) {
    if (EqualsKeyword(name, command.name)) {
      return &command;
    }
  }
  return nullptr;
}

std::optional<Value> CheckArity(int arity, Arguments arguments) {
  if (arity < 0 ? std::ssize(arguments) >= -arity : std::ssize(arguments) == arity) {
    return std::nullopt;
  }
  return Value::Error("ERR wrong number of arguments for '" + Lower(arguments[0]) + "' command");
}

Arguments GetKeyArguments(const Command& command, Arguments arguments) {
  if (command.keys != Command::Keys::kScript) {
    return arguments.subspan(1, command.keys == Command::Keys::kFirst && arguments.size() > 1
                                    ? 1
                                    : arguments.size() - 1);
  }
  const std::int64_t count = arguments.size() > 3 ? ParseInteger(arguments[2]).value_or(0) : 0;
  return count > 0 && count <= std::ssize(arguments) - 3
             ? arguments.subspan(3, static_cast<std::size_t>(count))
             : Arguments();
}

Value Execute(const Command& command, CommandContext& context, Arguments arguments) {
  if (Failure arity_error = CheckArity(command.arity, arguments)) {
    return *arity_error;
  }
  if (command.keys == Command::Keys::kAll && arguments.size() > 1 + core::kKeysAtOnceMax) {
    return Value::Error(kTooManyKeysError);
  }
  const std::size_t before = context.working_set.change_count();
  Value reply = command.run(context, arguments);
  if (reply.is_error()) {
    context.working_set.RollBackTo(before);
  }
  return reply;
}

}  // namespace holdfast::redis_locks
