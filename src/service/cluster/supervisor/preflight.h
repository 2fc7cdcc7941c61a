// The checks before a machine starts. Each error names its likely cause.
#pragma once

#include <string>

#include "holdfast/result.h"
#include "service/cluster/supervisor/machine_setup.h"

namespace holdfast::cluster {

// Checks a configuration with cluster.nodes: its files, its certificates against the clock, the
// etcd program, and that it is not meant for another machine.
Result<MachineSetup> PrepareMachine(const server::Config& config);

// Fails if another process listens on one of the machine's ports.
Status CheckPortsAreFree(const MachineSetup& setup);

// Fails if this machine's clock is outside of the certificate's validity. `what` names it.
Status CheckValidity(const std::string& what, const std::string& certificate);
// Fails unless etcd and the other machines would accept this certificate as node.cert.
Status CheckNodeCertificate(const MachineSetup& setup, const std::string& certificate,
                            const std::string& authority);

// Returns the IP addresses of a host. It blocks, and fails with a message about the name.
Result<std::vector<std::string>> Resolve(const std::string& bare_host);

// Returns the path of a program on the PATH, or an empty string.
std::string FindOnPath(const std::string& name);
// Returns only the variables that tune Go's runtime. etcd would take ETCD_* as flags, and would
// send its peers' traffic to a proxy in HTTPS_PROXY.
std::vector<std::string> EtcdEnvironment();

}  // namespace holdfast::cluster
