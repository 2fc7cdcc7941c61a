// How a server decides /v1/allow and /v1/check: by one take from central pools.
#pragma once

#include <string>
#include <vector>

#include "holdfast/result.h"
#include "service/engine/front.h"
#include "service/front/http/limit_request.h"
#include "service/limits/price.h"

namespace holdfast::http {

// Returns the validated command for the request.
Result<engine::Request> MakeTakeCommand(const LimitRequest& request, const std::string& principal);

// Returns the decisions in the reply to that command. A name that is not a central pool is
// kNotFound.
Result<std::vector<limits::Decision>> ReadTakeReply(const LimitRequest& request,
                                                    engine::Reply& reply);

}  // namespace holdfast::http
