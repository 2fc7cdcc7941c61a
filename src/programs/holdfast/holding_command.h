// `holdfast lock NAME -- COMMAND` and `holdfast elect NAME -- COMMAND`: run a command while
// holding. Standard output belongs to the command, so everything that we say goes to standard
// error.
#pragma once

#include <cstdint>
#include <optional>
#include <string>
#include <vector>

#include "common/cmdline/command_line.h"
#include "holdfast/redlock.h"
#include "holdfast/run_once.h"

namespace holdfast::cli {

struct HoldingCommand {
  // The goal lacks its wait and stop time. Its resource is an escaped name, or a key with
  // `redlock`.
  client::LockGoal goal;
  std::optional<Duration> wait;  // absent: without an end
  std::optional<Duration> stop_time;
  std::optional<std::uint64_t> conflict_exit_code;
  bool leave_daemons = false;
  std::vector<std::string> command;
  std::optional<client::RedlockOptions> redlock =
      {};  // where it is held instead; needs ttl and wait
  std::optional<client::Once> once = {};
};

// On the main thread, before any other was started. Gives the exit code.
int RunHolding(const Invocation& invocation, const HoldingCommand& holding);

// Reports an error that kept the command from running, and returns the exit code.
int SayError(const Invocation& invocation, const Error& error);

// About the exit code, for the help.
extern const char* const kCommandExits;

}  // namespace holdfast::cli
