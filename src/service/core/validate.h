// The checks that need no state: names, lengths, character sets, ranges. Pure; any thread.
#pragma once

#include "holdfast/result.h"
#include "service/core/checks.h"
#include "service/core/command.h"
#include "service/core/view.h"

namespace holdfast::core {

// kInvalidArgument that names the field (as the API spells it) and the limit.
Status Validate(const Command& command);
Status Validate(const Query& query);

}  // namespace holdfast::core
