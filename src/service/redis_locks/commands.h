// The commands of Redis that lock libraries use, each a function of a draft.
#pragma once

#include "service/redis_locks/scripts.h"
#include "service/redis_locks/value.h"
#include "service/redis_locks/working_set.h"

namespace holdfast::redis_locks {

inline constexpr const char* kTooManyKeys =
    "ERR a command, script or transaction uses at most 100 keys";

struct Scope {
  Draft& draft;
  ScriptUse& scripts;
  bool in_script = false;
};

struct Command {
  // Which of its words are keys.
  enum class Keys : std::uint8_t { kFirst, kAll, kPairs, kOfScript };

  std::string_view name;
  int arity = 0;  // as Redis counts: words with the name; below zero, at least so many
  Keys keys = Keys::kFirst;
  Value (*run)(Scope& scope, Words words) = nullptr;
};

std::span<const Command> Commands();
// In any case. Null: there is none.
const Command* FindCommand(std::string_view name);
// An error, unless there are that many.
std::optional<Value> CheckArity(int arity, Words words);
// Perhaps with other words among them. None: they are not known.
Words KeysOf(const Command& command, Words words);
// One that fails changes nothing.
Value Execute(const Command& command, Scope& scope, Words words);

}  // namespace holdfast::redis_locks
