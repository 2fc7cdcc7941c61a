// Decides which machines are asked for their reports, and in which order. It does no I/O.
#pragma once

#include <functional>
#include <string>
#include <vector>

#include "service/cluster/observation.h"

namespace holdfast::cluster {

// Asks the supervisors at these addresses, and returns one contact for each, in the same order.
using ReportRequester = std::function<std::vector<Contact>(const Machines&)>;

// Asks these machines at once, and then those that are named only in their reports. The view is the
// newest one in the reports of the newest cluster, so it may be a few seconds old. The result's
// WouldRemovalStall() describes the end of the survey, however long a silent machine delayed it.
//
// A machine without a name is only an address. Its contact takes the name in the report, and is
// dropped if it is silent or duplicates another contact. Unless `region` is empty, a report from
// another region counts as no report. A report without `asked` gets that of FindAskedMachines.
Observation SurveyMachines(const Machines& machines, const ReportRequester& request,
                           const std::string& region = {});

// Returns the machines that the recovery of this cluster has asked, if any report has them.
Machines FindAskedMachines(const ClusterId& cluster, const Observation& seen);

}  // namespace holdfast::cluster
