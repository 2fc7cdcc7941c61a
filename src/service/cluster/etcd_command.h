// The command line of a machine's own etcd member, and the versions of etcd that may run it.
#pragma once

#include <cstdint>
#include <string>
#include <vector>

#include "common/base/time.h"
#include "holdfast/result.h"
#include "service/cluster/observation.h"

namespace holdfast::cluster {

// etcd cannot simply return to an earlier minor version. So that an unfinished upgrade of Holdfast
// can be rolled back, this may change only together with a new feature level.
inline constexpr const char* kEtcdMinorVersion = "3.5";

// Fails with kUnsupported unless this is the output of `etcd --version` of a version that may run.
Status CheckEtcdVersion(const std::string& program, const std::string& output);

// Returns cluster.etcd_metrics_listen in a form that etcd can bind. It may be empty. `taken` has
// the machine's other listeners.
Result<std::string> ParseMetricsListen(const std::string& text,
                                       const std::vector<std::string>& taken);

struct EtcdSettings {
  std::string program;
  Machine self;
  std::string data_directory;
  std::uint64_t quota_bytes = 0;
  Duration election_timeout{};
  std::string listen_host;
  std::string metrics_listen;  // It may be empty.
  std::string ca;
  std::string certificate;
  std::string key;
  std::string minor_version = kEtcdMinorVersion;  // That of the program.
};

using Command = std::vector<std::string>;

// Each command needs a private working directory, in which it creates Unix sockets.

// With this command, a member continues from its data. It fails if that data is gone.
Command ResumeCommand(const EtcdSettings& settings);
// `token` determines the ID of the new cluster.
Command FoundCommand(const EtcdSettings& settings, const std::string& token);
// `members` must include the new learner.
Command JoinCommand(const EtcdSettings& settings, const std::vector<Member>& members);

// The Unix socket of the next command, in its working directory.
inline constexpr const char* kPrivateSocket = "etcd:0";
// Runs a cluster of one member that no other machine can reach. If there is data, it drops the
// other members from it.
Command PrivateCommand(const EtcdSettings& settings, const std::string& token);

}  // namespace holdfast::cluster
