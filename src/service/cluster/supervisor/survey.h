// Decides which machines are asked for their reports, and in which order.
#pragma once

#include <functional>

#include "service/cluster/observation.h"

namespace holdfast::cluster {

// It blocks, and is called from several threads at once.
using ReportRequester = std::function<Contact(const Machine&)>;

// Asks these machines at once, and then those that are named only in their reports. The view is the
// newest one in the reports of the newest cluster, so it may be a few seconds old. The result's
// WouldRemovalStall() describes the end of the survey, however long a silent machine delayed it.
Observation SurveyMachines(const Machines& machines, const ReportRequester& request);

}  // namespace holdfast::cluster
