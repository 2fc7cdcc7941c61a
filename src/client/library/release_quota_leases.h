// The orderly end of an agent's leases.
#pragma once

#include <future>
#include <memory>

#include "client/library/quota_leases.h"
#include "client/library/runner.h"
#include "holdfast/result.h"

namespace holdfast::client {

// Any thread. Nothing more is admitted, soon; the future says whether the service knows it, and is
// ready after two seconds at the latest. An error costs the tokens only: the leases end by
// themselves.
std::future<Status> EndLeases(Runner& runner, const std::shared_ptr<Leases>& leases);

}  // namespace holdfast::client
