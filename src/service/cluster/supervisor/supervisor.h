// What `holdfast server` is if cluster.nodes is set: the parent of an etcd member and a node.
#pragma once

#include "holdfast/result.h"
#include "service/cluster/supervisor/reconciler.h"
#include "service/server/config.h"

namespace holdfast::cluster {

// Runs until SIGTERM or SIGINT. SIGHUP is passed on to the node, and SIGUSR1 restarts the node
// alone. It must be called before the process has other threads.
Status RunSupervisor(const server::Config& config, const Launch& launch);

}  // namespace holdfast::cluster
