// What a verb shows again and again on a terminal, until it is interrupted; once everywhere else.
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

// --interval and --once. The options must live as long as the verb.
void AddRefreshOptions(Verb& verb, RefreshOptions& options);

// `look` asks the service for the answer to print. Gives the exit code.
int ShowAndRefresh(const Invocation& invocation, const RefreshOptions& options,
                   const std::function<Result<Object>(client::Client&)>& look);

}  // namespace holdfast::cli
