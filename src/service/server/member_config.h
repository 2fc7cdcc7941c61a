// The rules for the configuration of a machine that runs its own etcd member. Each function does
// nothing unless cluster.nodes is set.
#pragma once

#include <string>

#include "holdfast/result.h"
#include "service/server/config.h"

namespace holdfast::server {

// Makes relative paths count from the folder of the file, so that this folder works wherever it is.
void ResolveMemberPaths(const std::string& config_path, Config& config);

// Fills in the settings that follow from cluster.nodes. node.name stays empty if it is not set and
// no machine is named after this host.
Status DeriveMemberSettings(Config& config);

// Leaves out the settings that a configuration with cluster.nodes must not contain.
void ClearDerivedEtcdSettings(Config& config);

// Unlike the others, it also refuses other cluster.* settings without cluster.nodes.
Status CheckMemberSettings(const Config& config);

// Returns the name of this host in lower case.
std::string HostName();

}  // namespace holdfast::server
