// Runs the Lua 5.4 scripts of lock libraries. A script has no access to a clock, to randomness or
// to the state of earlier scripts, so it can safely be run again. Its instructions and memory are
// limited. This class is not thread-safe.
#pragma once

#include <array>
#include <functional>
#include <string>

#include "holdfast/result.h"
#include "service/redis_locks/lua_pattern.h"
#include "service/redis_locks/value.h"

struct lua_State;

namespace holdfast::redis_locks {

class Sandbox {
 public:
  // Executes a command for redis.call and redis.pcall.
  using Call = std::function<Value(Arguments)>;

  Sandbox();
  ~Sandbox();
  Sandbox(const Sandbox&) = delete;
  Sandbox& operator=(const Sandbox&) = delete;

  // Returns the bytecode of the script, or kInvalidArgument.
  Result<std::string> Compile(std::string_view text);
  // Runs a script, and subtracts the steps that it used from `steps`. `code` must come from
  // Compile, because Lua does not validate bytecode.
  Value Run(const std::string& code, Arguments keys, Arguments arguments, const Call& call,
            std::int64_t& steps);

  // What the current run may still use. It is public for Lua's C callbacks.
  struct Budget {
    std::int64_t steps = 0;
    // Freed memory is not credited, so this also bounds the bytes copied.
    std::size_t bytes = 0;
    const Call* call = nullptr;
  };

  // What the callbacks need while Lua may raise an error, which would skip their destructors.
  struct Scratch {
    std::vector<std::string_view> arguments;
    Value reply;
    Result<std::vector<TextSpan>> spans = std::vector<TextSpan>();
  };

 private:
  // Runs `work`, which may raise Lua errors. Returns the error message, if any.
  std::optional<std::string> RunProtected(const std::function<void()>& work);

  void PushFunction(const std::string& code);

  // This is the bytecode of the functions cached in Lua's registry.
  std::array<std::string, 8> loaded_;
  std::size_t next_loaded_ = 0;
  Budget budget_;
  Scratch scratch_;
  lua_State* lua_;
};

}  // namespace holdfast::redis_locks
