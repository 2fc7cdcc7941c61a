// Releases an agent's quota leases on shutdown.
#pragma once

#include <future>
#include <memory>

#include "client/library/quota_leases.h"
#include "client/library/runner.h"
#include "holdfast/result.h"

namespace holdfast::client {

// Stops admitting requests shortly after the call, and sends the leave request. Any thread may call
// it. The future becomes ready within two seconds and says whether the service confirmed. After an
// error the leases expire on their own, and only their tokens are lost.
std::future<Status> ReleaseQuotaLeases(Runner& runner, const std::shared_ptr<QuotaLeases>& leases);

}  // namespace holdfast::client
