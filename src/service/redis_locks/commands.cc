#include "service/redis_locks/commands.h"

#include <array>

#include <fmt/core.h>

#include "common/base/text.h"
#include "service/core/limits.h"

namespace holdfast::redis_locks {
namespace {

using Key = Draft::Key;
using Failure = std::optional<Value>;

Value Flag(bool is) {
  return Value::Integer(is ? 1 : 0);
}

Value Unconditional() {
  return Value::Error(
      "ERR Holdfast keeps locks, not data: SET needs NX, XX or IFEQ, unless a script has found the "
      "key absent or has read its value");
}

Failure CheckLock(Key key, std::string_view value) {
  if (key == Draft::kNoLock) {
    return Value::Error(fmt::format(
        "ERR the key of a lock has 1 to {} bytes, where each but a-z 0-9 . _ : - / counts as three",
        core::kResourceBytesMax));
  }
  if (value.size() > core::kKeyValueBytesMax) {
    return Value::Error(
        fmt::format("ERR the value of a lock has at most {} bytes", core::kKeyValueBytesMax));
  }
  return std::nullopt;
}

// A short one is lengthened. A long one is refused: its holder would act beyond its lock.
Failure ReadTtl(std::int64_t count, Duration unit, Duration& ttl) {
  if (count <= 0 || count > core::kKeyTtlMax / unit) {
    return Value::Error("ERR invalid expire time: a lock lasts from 1 ms to 24 hours");
  }
  ttl = std::max(count * unit, core::kKeyTtlMin);
  return std::nullopt;
}

struct SetOptions {
  enum class If : std::uint8_t { kAlways, kAbsent, kThere, kEqual };
  If when = If::kAlways;
  std::string_view expected;
  Duration ttl{};
};

Failure ReadSetOptions(Words words, SetOptions& options) {
  using If = SetOptions::If;
  for (std::size_t at = 0; at < words.size(); ++at) {
    const std::string_view word = words[at];
    const bool more = at + 1 < words.size();
    if (options.when == If::kAlways && (IsWord(word, "NX") || IsWord(word, "XX"))) {
      options.when = IsWord(word, "NX") ? If::kAbsent : If::kThere;
    } else if (options.when == If::kAlways && more && IsWord(word, "IFEQ")) {
      options.when = If::kEqual;
      options.expected = words[++at];
    } else if (options.ttl == Duration{} && more && (IsWord(word, "PX") || IsWord(word, "EX"))) {
      const auto count = IntegerOf(words[++at]);
      if (Failure failure =
              count ? ReadTtl(*count, IsWord(word, "PX") ? Millis(1) : Seconds(1), options.ttl)
                    : NoInteger()) {
        return failure;
      }
    } else {
      return Value::Error(
          "ERR syntax error; accepted: SET key value NX | XX | IFEQ old [PX ms | EX seconds]");
    }
  }
  return std::nullopt;
}

Value SetIf(Scope& scope, std::string_view name, std::string_view value,
            const SetOptions& options) {
  Draft& draft = scope.draft;
  const Key key = draft.Find(name);
  if (Failure failure = CheckLock(key, value)) {
    return *failure;
  }
  bool holds = false;
  switch (options.when) {
    case SetOptions::If::kAlways:
      return draft.Knows(key) && draft.Put(key, value, options.ttl) ? Value::Ok() : Unconditional();
    case SetOptions::If::kAbsent:
      holds = !draft.Exists(key);
      break;
    case SetOptions::If::kThere:
      holds = draft.Equals(key, value) || draft.Exists(key);
      break;
    case SetOptions::If::kEqual:
      holds = draft.Equals(key, options.expected);
      break;
  }
  return holds && draft.Put(key, value, options.ttl) ? Value::Ok() : Value();
}

Value Set(Scope& scope, Words words) {
  SetOptions options;
  const Failure failure = ReadSetOptions(words.subspan(3), options);
  return failure ? *failure : SetIf(scope, words[1], words[2], options);
}

Value SetAll(Scope& scope, Words words) {
  if (words.size() % 2 == 0) {
    return *CheckArity(0, words);
  }
  for (std::size_t at = 1; at < words.size(); at += 2) {
    if (Value set = SetIf(scope, words[at], words[at + 1], {}); set.failed()) {
      return set;
    }
  }
  return Value::Ok();
}

Value SetAllIfAbsent(Scope& scope, Words words) {
  bool any = false;
  for (std::size_t at = 1; at < words.size(); at += 2) {
    any = scope.draft.Exists(scope.draft.Find(words[at])) || any;
  }
  const Value set = any && words.size() % 2 == 1 ? Value() : SetAll(scope, words);
  return set.failed() ? set : Flag(!any);
}

// KEY#VALUE is the token of KEY while VALUE holds it, and KEY# that of any holder. Both may have a
// # of their own.
Value ValueOrToken(Draft& draft, std::string_view name) {
  if (const Key key = draft.Find(name); draft.Exists(key)) {
    return Value::Bytes(draft.ValueOf(key));
  }
  for (std::size_t at = name.find('#'); at <= core::kResourceBytesMax;
       at = name.find('#', at + 1)) {
    const Key key = draft.Find(name.substr(0, at));
    const std::string_view value = name.substr(at + 1);
    if ((value.empty() ? draft.Exists(key) : draft.Equals(key, value)) && draft.TokenOf(key) != 0) {
      return Value::Bytes(std::to_string(draft.TokenOf(key)));
    }
  }
  return {};
}

Value Get(Scope& scope, Words words) {
  return ValueOrToken(scope.draft, words[1]);
}

Value GetAll(Scope& scope, Words words) {
  Value all = Value::Array();
  for (const std::string_view name : words.subspan(1)) {
    all.items.push_back(ValueOrToken(scope.draft, name));
  }
  return all;
}

Value GetRange(Scope& scope, Words words) {
  const auto from = IntegerOf(words[2]);
  const auto to = IntegerOf(words[3]);
  if (!from || !to) {
    return NoInteger();
  }
  const std::string value = Get(scope, words).text;
  const auto place = [&](std::int64_t at) {
    return static_cast<std::size_t>(at < 0 ? std::max<std::int64_t>(std::ssize(value) + at, 0)
                                           : at);
  };
  const bool empty =
      (*from < 0 && *from > *to) || place(*from) > place(*to) || place(*from) >= value.size();
  return Value::Bytes(empty ? "" : value.substr(place(*from), place(*to) - place(*from) + 1));
}

Value Delete(Scope& scope, Words words) {
  return Value::Integer(std::count_if(words.begin() + 1, words.end(), [&](std::string_view name) {
    return scope.draft.Erase(scope.draft.Find(name));
  }));
}

Value DeleteIf(Scope& scope, Words words) {
  if (words.size() == 2) {
    return Delete(scope, words);
  }
  if (words.size() != 4 || !IsWord(words[2], "IFEQ")) {
    return Value::Error("ERR syntax error; accepted: DELEX key [IFEQ value]");
  }
  const Key key = scope.draft.Find(words[1]);
  return Flag(scope.draft.Equals(key, words[3]) && scope.draft.Erase(key));
}

Value Exists(Scope& scope, Words words) {
  if (!scope.in_script) {
    scope.draft.Testify();
  }
  return Value::Integer(std::count_if(words.begin() + 1, words.end(), [&](std::string_view name) {
    return scope.draft.Exists(scope.draft.Find(name));
  }));
}

template <std::int64_t kUnitMillis>
Value TimeLeft(Scope& scope, Words words) {
  const Key key = scope.draft.Find(words[1]);
  return Value::Integer(scope.draft.Exists(key)
                            ? (ToMillis(scope.draft.Left(key)) + kUnitMillis / 2) / kUnitMillis
                            : -2);
}

template <std::int64_t kUnitMillis>
Value Expire(Scope& scope, Words words) {
  const auto count = IntegerOf(words[2]);
  if (!count || *count <= 0) {
    return count ? Delete(scope, words.first(2)) : NoInteger();
  }
  Duration ttl{};
  const Failure failure = ReadTtl(*count, Millis(kUnitMillis), ttl);
  return failure ? *failure : Flag(scope.draft.Retime(scope.draft.Find(words[1]), ttl));
}

Value Persist(Scope& scope, Words words) {
  return Flag(scope.draft.Retime(scope.draft.Find(words[1]), {}));
}

Value CallOfScript(Scope& scope, Words words) {
  const Command* command = FindCommand(words[0]);
  if (command != nullptr && command->keys != Command::Keys::kOfScript) {
    return Execute(*command, scope, words);
  }
  std::string text =
      fmt::format("ERR unknown command '{}' in a script: Holdfast keeps locks, and accepts",
                  words[0].substr(0, 64));
  for (const Command& known : Commands()) {
    text += known.keys == Command::Keys::kOfScript ? "" : fmt::format(" {}", known.name);
  }
  return Value::Error(text);
}

Value Eval(Scope& scope, Words words) {
  const auto count = IntegerOf(words[2]);
  if (!count || *count < 0 || *count > std::ssize(words) - 3) {
    return Value::Error("ERR the number of keys must be from 0 to the number of arguments");
  }
  const Words keys = words.subspan(3, static_cast<std::size_t>(*count));
  const Result<const Script*> script =
      IsWord(words[0], "EVAL") ? scope.scripts.OfText(words[1]) : scope.scripts.OfSha1(words[1]);
  if (!script.ok() || *script == nullptr) {
    return Value::Error(script.ok() ? "NOSCRIPT No matching script. Please use EVAL."
                                    : "ERR " + script.error().message);
  }
  Scope inner{scope.draft, scope.scripts, true};
  return scope.scripts.Run(**script, keys, words.subspan(3 + keys.size()),
                           [&](Words call) { return CallOfScript(inner, call); });
}

Value Manage(Scope& scope, Words words) {
  if (IsWord(words[1], "LOAD") && words.size() == 3) {
    const Result<const Script*> script = scope.scripts.Load(words[2]);
    return script.ok() ? Value::Bytes((*script)->sha1)
                       : Value::Error("ERR " + script.error().message);
  }
  if (!IsWord(words[1], "EXISTS") || words.size() < 3) {
    return Value::Error(
        "ERR unknown subcommand; accepted: SCRIPT LOAD text, SCRIPT EXISTS sha1 ...");
  }
  Value all = Value::Array();
  for (const std::string_view sha1 : words.subspan(2)) {
    all.items.push_back(Flag(scope.scripts.OfSha1(sha1) != nullptr));
  }
  return all;
}

}  // namespace

std::span<const Command> Commands() {
  using Keys = Command::Keys;
  static constexpr auto kCommands = std::to_array<Command>({
      {"SET", -3, Keys::kFirst, Set},           {"GET", 2, Keys::kFirst, Get},
      {"DEL", -2, Keys::kAll, Delete},          {"EVALSHA", -3, Keys::kOfScript, Eval},
      {"EVAL", -3, Keys::kOfScript, Eval},      {"EXISTS", -2, Keys::kAll, Exists},
      {"PEXPIRE", 3, Keys::kFirst, Expire<1>},  {"EXPIRE", 3, Keys::kFirst, Expire<1000>},
      {"PERSIST", 2, Keys::kFirst, Persist},    {"PTTL", 2, Keys::kFirst, TimeLeft<1>},
      {"TTL", 2, Keys::kFirst, TimeLeft<1000>}, {"SETNX", 3, Keys::kFirst, SetAllIfAbsent},
      {"DELEX", -2, Keys::kFirst, DeleteIf},    {"UNLINK", -2, Keys::kAll, Delete},
      {"GETRANGE", 4, Keys::kFirst, GetRange},  {"MGET", -2, Keys::kAll, GetAll},
      {"MSET", -3, Keys::kPairs, SetAll},       {"MSETNX", -3, Keys::kPairs, SetAllIfAbsent},
      {"SCRIPT", -2, Keys::kOfScript, Manage},
  });
  return kCommands;
}

const Command* FindCommand(std::string_view name) {
  for (const Command& command : Commands()) {
    if (IsWord(name, command.name)) {
      return &command;
    }
  }
  return nullptr;
}

std::optional<Value> CheckArity(int arity, Words words) {
  if (arity < 0 ? std::ssize(words) >= -arity : std::ssize(words) == arity) {
    return std::nullopt;
  }
  return Value::Error("ERR wrong number of arguments for '" + Lower(words[0]) + "' command");
}

Words KeysOf(const Command& command, Words words) {
  if (command.keys != Command::Keys::kOfScript) {
    return words.subspan(
        1, command.keys == Command::Keys::kFirst && words.size() > 1 ? 1 : words.size() - 1);
  }
  const std::int64_t count = words.size() > 3 ? IntegerOf(words[2]).value_or(0) : 0;
  return count > 0 && count <= std::ssize(words) - 3
             ? words.subspan(3, static_cast<std::size_t>(count))
             : Words();
}

Value Execute(const Command& command, Scope& scope, Words words) {
  if (Failure wrong = CheckArity(command.arity, words)) {
    return *wrong;
  }
  if (command.keys == Command::Keys::kAll && words.size() > 1 + core::kKeysAtOnceMax) {
    return Value::Error(kTooManyKeys);
  }
  const std::size_t before = scope.draft.changes();
  Value answer = command.run(scope, words);
  if (answer.failed()) {
    scope.draft.UndoAllBut(before);
  }
  return answer;
}

}  // namespace holdfast::redis_locks
