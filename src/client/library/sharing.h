// What the library checks before it sends a request for a shared lock, and how it explains a
// service that has no shared locks.
#pragma once

#include <string>

#include "holdfast/result.h"
#include "holdfast/types.h"

namespace holdfast::client {

// Checks the options `shared`, `limit` and `permits`, of which a campaign may have none.
Status CheckLockMode(const AcquireRequest& request, bool is_campaign);

// Fails if the request is shared. `what` is the subject of the message, such as "an election".
Status RequireExclusive(const AcquireRequest& request, const std::string& what);

// Adds what shared locks need to an error that says that the service does not support a request.
// It returns other errors unchanged.
Error ExplainMissingSharedLocks(const Error& error);

}  // namespace holdfast::client
