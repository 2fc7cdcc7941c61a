// What the library checks before it sends a request for a shared lock.
#pragma once

#include <cstdint>
#include <string>
#include <vector>

#include "holdfast/result.h"
#include "holdfast/types.h"

namespace holdfast::client {

// Checks the options `shared`, `limit` and `permits`, of which a campaign may have none.
Status CheckLockMode(const AcquireRequest& request, bool is_campaign);

// Fails if the request is shared. `what` is the subject of the message, such as "an election".
Status RequireExclusive(const AcquireRequest& request, const std::string& what);

// Returns the fences with which an exclusive holder takes the first `count` slots of its lock from
// their former holders. A token of 0 means that the caller is no such holder, which is an error.
Result<std::vector<std::string>> MakeSlotFences(std::uint64_t token, const std::string& resource,
                                                std::uint64_t count);

}  // namespace holdfast::client
