// Follows a stream of responses on a thread that blocks. A broken stream is opened again until the
// service refuses it permanently.
#pragma once

#include <functional>
#include <optional>
#include <stop_token>
#include <string>

#include "client/library/machine.h"
#include "client/library/runner.h"
#include "client/library/stream_deadline.h"
#include "common/base/time.h"
#include "holdfast/result.h"

namespace holdfast::client {

// `make` builds the request each time the stream is opened. `on_message` returns whether to
// continue, and an error from it ends the stream. StreamDeadline explains `timeout` and `limits`. A
// requested stop is not an error.
Status FollowStream(Runner& runner, const std::function<RawRequest()>& make,
                    const std::function<Result<bool>(const std::string&)>& on_message,
                    Duration timeout, const std::stop_token& stop,
                    std::optional<StreamLimits> limits = {});

}  // namespace holdfast::client
