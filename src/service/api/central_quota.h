// Converts the definitions and results of central pools between the core and protobuf. The server
// uses this for its API, and the agent for its takes.
#pragma once

#include "holdfast/result.h"
#include "service/core/central/limit_spec.h"

namespace holdfast::v1 {
class LimitSpec;
class TakeResult;
}  // namespace holdfast::v1

namespace holdfast::api {

// Fills in the defaults, and validates the result.
Result<core::LimitSpec> ReadLimitSpec(const v1::LimitSpec& spec);
void WriteLimitSpec(const core::LimitSpec& spec, v1::LimitSpec& out);

// The result's `spec` is left empty, unless the message has a limit of its own. A verdict that this
// build does not know is read as kEmpty.
core::TakeResult ReadTakeResult(const v1::TakeResult& result);

}  // namespace holdfast::api
