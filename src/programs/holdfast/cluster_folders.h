// Brings what the running machines know into the folders on the administrator's workstation.
#pragma once

#include <string>

#include "programs/holdfast/cluster_access.h"

namespace holdfast::cli {

// Writes the folders of the machines `fresh`, for a cluster of the machines `wanted`. Each gets the
// settings of the machine `like` if that is not empty, or else its own if it runs, or else those on
// which its peers agree.
Result<cluster::Notes> WriteNewFolders(ClusterAccess& access, const cluster::Machines& wanted,
                                       const cluster::Machines& fresh, const std::string& like);

void PrintNotes(const Invocation& invocation, const cluster::Notes& notes);

}  // namespace holdfast::cli
