// The requests that an agent sends to the service, apart from the renewals of its leases.
#pragma once

#include <functional>
#include <map>
#include <string>
#include <string_view>
#include <vector>

#include "agent/limiter/pool_directory.h"
#include "client/library/machine.h"
#include "holdfast/result.h"
#include "service/core/central/messages.h"

namespace holdfast::agent {

// Sends a request, with retries, and later calls the function with the body of the response. All
// such calls come from one thread.
using ServiceCaller = std::function<void(client::RawRequest, client::Repeat,
                                         std::function<void(const Result<std::string>&)>)>;

client::RawRequest EncodeTakeCommand(const std::string& name_space,
                                     const std::vector<core::TakeLine>& lines);

struct TakeResponse {
  std::vector<core::TakeResult> results;  // One for each line, with the limit that was applied.
  // One for each pool. It is the pool's own definition, and never that of a key's plan.
  std::map<std::string, core::LimitSpec> definitions;
};
// Fails with kUnknownOutcome if the response does not fit the lines.
Result<TakeResponse> DecodeTakeResponse(std::string_view body,
                                        const std::vector<core::TakeLine>& lines);

// Asks for a leased and for a central pool of this name, both at once. A pool that the agent may
// not see is missing. The error is kUnavailable if the service has not responded.
void LookUpPool(const ServiceCaller& call_for_leased, const ServiceCaller& call,
                const std::string& name_space, const std::string& pool,
                std::function<void(const Result<PoolLookup>&)> done);

}  // namespace holdfast::agent
