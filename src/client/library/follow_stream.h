// A stream of answers, for a thread that blocks on it: opened again wherever it breaks, until it is
// refused for good.
#pragma once

#include <functional>
#include <stop_token>
#include <string>

#include "client/library/machine.h"
#include "client/library/runner.h"
#include "common/base/time.h"
#include "holdfast/result.h"

namespace holdfast::client {

// `make` gives the request of each opening. `on_message` says whether to go on; its error ends the
// stream too. Before the first message the service is looked for no longer than `timeout`. A stop
// is no error.
Status FollowStream(Runner& runner, const std::function<RawRequest()>& make,
                    const std::function<Result<bool>(const std::string&)>& on_message,
                    Duration timeout, const std::stop_token& stop);

}  // namespace holdfast::client
