// The errors for callers' mistakes about central pools.
#pragma once

#include <string>

#include "service/core/central/messages.h"

namespace holdfast::core {

Error NoClosedPeriodsError(const std::string& pool);
Error NoCentralPoolError(const std::string& pool);
// `verdict` must be a mistake other than kNoPool. `spec` is the limit that was applied.
Error TakeMistakeError(TakeVerdict verdict, const std::string& pool, const LimitSpec& spec);
// Returns the caller's mistake, if the outcome of the command stands for one.
Status FindPlanMistake(const SetKeyPlans& command, const KeyPlansSet& set);

}  // namespace holdfast::core
