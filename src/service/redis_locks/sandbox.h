// Lua 5.4 for the scripts of lock libraries. A script sees no clock, no chance and nothing of an
// earlier one, so it can be run again; what it may spend is counted. Not thread-safe.
#pragma once

#include <array>
#include <functional>
#include <string>

#include "holdfast/result.h"
#include "service/redis_locks/value.h"

struct lua_State;

namespace holdfast::redis_locks {

class Sandbox {
 public:
  // What redis.call does.
  using Call = std::function<Value(Words)>;

  Sandbox();
  ~Sandbox();
  Sandbox(const Sandbox&) = delete;
  Sandbox& operator=(const Sandbox&) = delete;

  Result<std::string> Compile(std::string_view text);
  // `code` must come from Compile: Lua trusts it. What it spends is taken from `steps`.
  Value Run(const std::string& code, Words keys, Words arguments, const Call& call,
            std::int64_t& steps);

  struct Budget {
    std::int64_t steps = 0;
    std::size_t bytes = 0;  // what is freed does not come back, so this bounds the copying too
    const Call* call = nullptr;
  };

 private:
  // Where Lua may raise errors. The text of one.
  std::optional<std::string> Protected(const std::function<void()>& work);

  void PushFunction(const std::string& code);

  std::array<std::string, 8> loaded_;  // the code of the functions that Lua keeps
  std::size_t next_loaded_ = 0;
  Budget budget_;
  lua_State* lua_;
};

}  // namespace holdfast::redis_locks
