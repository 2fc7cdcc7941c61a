// The Redis commands that lock libraries use. Each is a function that reads and changes a
// WorkingSet, and does no I/O.
#pragma once

#include "service/redis_locks/scripts.h"
#include "service/redis_locks/value.h"
#include "service/redis_locks/working_set.h"

namespace holdfast::redis_locks {

inline constexpr const char* kTooManyKeysError =
    "ERR a command, script or transaction uses at most 100 keys";

// What a command runs against.
struct CommandContext {
  WorkingSet& working_set;
  ScriptContext& scripts;
  // TIME returns this, and absolute expiries count from it. It is the same in every run of a job.
  WallTime now{};
  std::int64_t token = 0;  // INCR returns this.
  bool in_script = false;
};

struct Command {
  // Tells which arguments are keys. kScript marks EVAL, EVALSHA and SCRIPT. A command with kNone
  // waits for all earlier ones of its connection, so that PUBLISH cannot overtake a release, nor
  // INCR an acquire.
  enum class Keys : std::uint8_t { kFirst, kAll, kPairs, kScript, kNone };

  std::string_view name;
  // As in Redis, the arity includes the name, and a negative one is a minimum.
  int arity = 0;
  Keys keys = Keys::kFirst;
  Value (*run)(CommandContext& context, Arguments arguments) = nullptr;
};

std::span<const Command> Commands();
// Finds a command by name, ignoring case. Returns null if there is none.
const Command* FindCommand(std::string_view name);
// Returns an error reply if the number of arguments does not match `arity`.
std::optional<Value> CheckArity(int arity, Arguments arguments);
// Returns a range of arguments that includes all keys, and may include values too. It is empty if
// the keys are not known in advance.
Arguments GetKeyArguments(const Command& command, Arguments arguments);
// Runs the command. If it returns an error, its changes are rolled back.
Value Execute(const Command& command, CommandContext& context, Arguments arguments);

}  // namespace holdfast::redis_locks
