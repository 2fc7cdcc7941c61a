// What `holdfast recover`, `restore` and `migrate` do on a machine that runs its own etcd: they
// make it the only member of a new cluster, which the other machines then join.
#pragma once

#include "holdfast/result.h"
#include "service/replication/cluster_recovery.h"
#include "service/server/config.h"

namespace holdfast::cluster {

// Prepares everything in a copy, so that an error or an interruption changes nothing. A supervisor
// that runs on this machine pauses meanwhile. It fails if another machine still has a quorum.
// `options.directory` must be empty or the machine's data directory.
Result<engine::ClusterRecoveryReport> RecoverMachine(server::Config config,
                                                     engine::ClusterRecoveryOptions options);

// Returns the configuration with the etcd endpoints that the cluster has now, according to the data
// directory. The configured list may be older.
server::Config WithCurrentEndpoints(server::Config config, const std::string& directory);

}  // namespace holdfast::cluster
