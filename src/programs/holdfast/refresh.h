// Redraws the output of a subcommand on a terminal until it is interrupted. Elsewhere it is printed
// once.
#pragma once

#include <functional>
#include <optional>

#include "common/base/time.h"
#include "common/cmdline/command_line.h"
#include "common/cmdline/output.h"
#include "holdfast/client.h"
#include "holdfast/result.h"

namespace holdfast::cli {

struct RefreshOptions {
  std::optional<Duration> interval;
  bool once = false;
};

// Adds --interval and --once. The options must live as long as the subcommand.
void AddRefreshOptions(Verb& verb, RefreshOptions& options);

// `look` fetches the output from the service. Returns the exit code.
int ShowAndRefresh(const Invocation& invocation, const RefreshOptions& options,
                   const std::function<Result<Object>(client::Client&)>& look);

}  // namespace holdfast::cli
