// Implements the Redis commands that lock libraries use. docs/reference/redis.md lists how
// they differ from Redis.
#include "service/redis_locks/commands.h"

#include <array>

#include <fmt/core.h>

#include "common/base/lock_name.h"
#include "common/base/text.h"
#include "service/core/limits.h"
#include "service/redis_locks/set_commands.h"
#include "service/redis_locks/sorted_sets.h"
#include "service/redis_locks/token_counter.h"

namespace holdfast::redis_locks {
namespace {

using Key = WorkingSet::Key;
using Failure = std::optional<Value>;

Value BooleanReply(bool value) {
  return Value::Integer(value ? 1 : 0);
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
    const bool holds =
        value.empty() ? working_set.Exists(key)
                      : working_set.Equals(key, value) ||
                            working_set.Equals(key, std::string(kSortedSetPrefix).append(value));
    if (holds && working_set.TokenOf(key) != 0) {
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

// Like DEL, this does not compare the value before it releases the lock.
Value GetAndDelete(CommandContext& context, Arguments arguments) {
  WorkingSet& working_set = context.working_set;
  const Key key = working_set.Find(arguments[1]);
  const Value old = working_set.Exists(key) ? Value::Bytes(working_set.Peek(key)) : Value();
  return working_set.Erase(key) ? old : Value();
}

Value GetType(CommandContext& context, Arguments arguments) {
  WorkingSet& working_set = context.working_set;
  working_set.RequireFreshRead();
  const Key key = working_set.Find(arguments[1]);
  return {Value::Type::kStatus, 0,
          !working_set.Exists(key)        ? "none"
          : IsSortedSet(working_set, key) ? "zset"
                                          : "string"};
}

Value GetTime(CommandContext& context, Arguments /*arguments*/) {
  const std::int64_t millis = ToMillis(context.now.time_since_epoch());
  return Value::Array({Value::Bytes(std::to_string(millis / 1000)),
                       Value::Bytes(std::to_string(millis % 1000 * 1000))});
}

// The reply is 0, because the subscribers at other nodes and agents are not known.
Value Publish(CommandContext& context, Arguments arguments) {
  if (arguments[1].empty() || arguments[1].size() > kLockKeyBytesMax ||
      arguments[2].size() > core::kKeyValueBytesMax) {
    return Value::Error(
        fmt::format("ERR a channel must have 1 to {} bytes, and a message at most {}",
                    kLockKeyBytesMax, core::kKeyValueBytesMax),
        Refusal::kKeyOrValue);
  }
  context.working_set.Publish(arguments[1], arguments[2]);
  return Value::Integer(0);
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
  if (!context.working_set.Exists(key)) {
    return Value::Integer(-2);
  }
  const Duration left = context.working_set.TimeToLive(key);
  return Value::Integer(core::IsEndless(left) ? -1
                                              : (ToMillis(left) + kUnitMillis / 2) / kUnitMillis);
}

template <std::int64_t kUnitMillis, bool kIsAbsolute = false>
Value Expire(CommandContext& context, Arguments arguments) {
  const auto count = ParseInteger(arguments[2]);
  const std::int64_t millis =
      MillisUntil(count.value_or(0), {kUnitMillis, kIsAbsolute}, context.now);
  if (millis == 0) {
    return count ? Delete(context, arguments.first(2)) : NotAnIntegerError();
  }
  Duration ttl{};
  const Failure failure = ToTtl(millis, ttl);
  return failure ? *failure
                 : BooleanReply(
                       context.working_set.SetTtl(context.working_set.Find(arguments[1]), ttl));
}

Value Persist(CommandContext& context, Arguments arguments) {
  return BooleanReply(context.working_set.SetTtl(context.working_set.Find(arguments[1]), {}));
}

const Command* FindCommandIn(std::span<const Command> commands, std::string_view name) {
  for (const Command& command : commands) {
    if (EqualsKeyword(name, command.name)) {
      return &command;
    }
  }
  return nullptr;
}

// An unknown command counts as a refusal only if it ends the script. Some libraries try SELECT.
Value CallFromScript(CommandContext& context, Arguments arguments) {
  const Command* command = FindCommand(arguments[0]);
  static constexpr Command kTime{"TIME", 1, Command::Keys::kNone, GetTime};
  if (command == nullptr) {
    command = EqualsKeyword(arguments[0], kTime.name)
                  ? &kTime
                  : FindCommandIn(SortedSetCommands(), arguments[0]);
  }
  if (command != nullptr && command->keys != Command::Keys::kScript) {
    return Execute(*command, context, arguments);
  }
  std::string text =
      fmt::format("ERR unknown command '{}' in a script: Holdfast stores only locks, and accepts",
                  arguments[0].substr(0, 64));
  for (const Command& known : Commands()) {
    text += known.keys == Command::Keys::kScript ? "" : fmt::format(" {}", known.name);
  }
  return Value::Error(text + " TIME, and the sorted-set commands of Symfony's exclusive locks");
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
    return script.ok()
               ? Value::Error("NOSCRIPT No matching script. Please use EVAL.", Refusal::kNone)
               : Value::Error("ERR " + script.error().message, Refusal::kScriptError);
  }
  CommandContext inner = context;
  inner.in_script = true;
  Value reply = context.scripts.Run(**script, keys, arguments.subspan(3 + keys.size()),
                                    [&](Arguments call) { return CallFromScript(inner, call); });
  Failure failure =
      reply.is_error() ? std::nullopt : CheckSortedSetsAreExclusive(inner.working_set);
  return failure ? std::move(*failure) : std::move(reply);
}

Value ScriptCommand(CommandContext& context, Arguments arguments) {
  if (EqualsKeyword(arguments[1], "LOAD") && arguments.size() == 3) {
    const Result<const Script*> script = context.scripts.Load(arguments[2]);
    return script.ok() ? Value::Bytes((*script)->sha1)
                       : Value::Error("ERR " + script.error().message, Refusal::kScriptError);
  }
  if (EqualsKeyword(arguments[1], "FLUSH") && IsFlushMode(arguments.subspan(2))) {
    context.scripts.Flush();
    return Value::Ok();
  }
  if (!EqualsKeyword(arguments[1], "EXISTS") || arguments.size() < 3) {
    return Value::Error(
        "ERR unknown subcommand; accepted: SCRIPT LOAD text, SCRIPT EXISTS sha1 ..., SCRIPT FLUSH");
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
      {"INCR", 2, Keys::kNone, Increment},
      {"PUBLISH", 3, Keys::kNone, Publish},
      {"TYPE", 2, Keys::kFirst, GetType},
      {"PEXPIREAT", 3, Keys::kFirst, Expire<1, true>},
      {"EXPIREAT", 3, Keys::kFirst, Expire<1000, true>},
      {"GETDEL", 2, Keys::kFirst, GetAndDelete},
      {"SCRIPT", -2, Keys::kScript, ScriptCommand},
  });
  return kCommands;
}

const Command* FindCommand(std::string_view name) {
  // Holdfast's own commands also pass through here, and only they have a dot.
  return name.find('.') == std::string_view::npos ? FindCommandIn(Commands(), name) : nullptr;
}

std::optional<Value> CheckArity(int arity, Arguments arguments) {
  if (arity < 0 ? std::ssize(arguments) >= -arity : std::ssize(arguments) == arity) {
    return std::nullopt;
  }
  return Value::Error("ERR wrong number of arguments for '" + Lower(arguments[0]) + "' command");
}

Arguments GetKeyArguments(const Command& command, Arguments arguments) {
  if (command.keys == Command::Keys::kNone) {
    return {};
  }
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
  Failure failure = CheckArity(command.arity, arguments);
  if (command.keys == Command::Keys::kAll && arguments.size() > 1 + core::kKeysAtOnceMax) {
    failure = Value::Error(kTooManyKeysError, Refusal::kLimit);
  }
  const std::size_t before = context.working_set.change_count();
  Value reply = failure ? std::move(*failure) : command.run(context, arguments);
  if (reply.is_error()) {
    context.working_set.NoteRefusal(reply.refusal, reply.text);
    context.working_set.RollBackTo(before);
  }
  return reply;
}

}  // namespace holdfast::redis_locks
