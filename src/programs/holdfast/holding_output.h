// What `holdfast lock`, `elect` and `redlock` say about a command that they run, on standard error.
// Each function that reports an end returns the exit code.
#pragma once

#include <optional>
#include <string>

#include "client/exec/wrapper.h"
#include "programs/holdfast/holding_command.h"

namespace holdfast::cli {

// Returns the escaped name of the lock. A Redlock lock is named by its key, which has no escapes.
std::string LockNameOf(const HoldingCommand& holding);

int SayNotAcquired(const Invocation& invocation, const HoldingCommand& holding,
                   const client::LockUpdate& lock, const std::optional<client::Home>& home);
int SayEnd(const Invocation& invocation, const HoldingCommand& holding, const exec::RunEnd& end,
           const client::Client& client);
// Reports a job that has not run, or whose success has no record.
int SayJobEnd(const Invocation& invocation, const HoldingCommand& holding,
              const client::RunOnceResult& job, const client::Client& client);

// The result refers to both arguments.
exec::Notices NoticesOf(const Invocation& invocation, const HoldingCommand& holding);

}  // namespace holdfast::cli
