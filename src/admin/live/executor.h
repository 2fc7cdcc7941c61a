// Takes the steps that the planners have chosen. It decides nothing.
#pragma once

#include <optional>
#include <vector>

#include "admin/live/connections.h"
#include "admin/plan/step.h"

namespace holdfast::admin {

// Takes the steps as Change::Decide asks for it, and returns what Change::OnResults needs. `facts`
// are those from which the steps were planned.
std::vector<std::optional<Result<Effect>>> TakeSteps(Connections& connections, const Facts& facts,
                                                     const std::vector<Step>& steps);

}  // namespace holdfast::admin
