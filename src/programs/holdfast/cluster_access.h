// How the commands of `holdfast cluster` reach the supervisors of a running cluster.
#pragma once

#include <functional>
#include <memory>
#include <optional>
#include <string>
#include <vector>

#include "common/cmdline/command_line.h"
#include "service/cluster/setup/admin_folder.h"
#include "service/cluster/supervisor/control_client.h"

namespace holdfast::cli {

struct AccessOptions {
  std::string profile;
  std::string config;
  std::optional<Duration> timeout;
};

// Returns the root of the administrator's folder, if the options name a folder with regions.
std::optional<cluster::AdminFolder> FindRegions(const AccessOptions& options);
// Whether they name that root itself, and so all of its clusters.
bool NamesAllRegions(const AccessOptions& options);

class ClusterAccess;
using ClusterAccesses = std::vector<std::unique_ptr<ClusterAccess>>;

class ClusterAccess {
 public:
  // Uses a node's configuration if one is given, and otherwise the administrator's folder.
  static Result<std::unique_ptr<ClusterAccess>> Open(const AccessOptions& options);
  // Opens the global cluster and then all regions, or else the only cluster.
  static Result<ClusterAccesses> OpenAll(const AccessOptions& options);

  cluster::ControlClient& client() { return client_; }
  bool has_folder() const { return folder_.has_value(); }
  // These two may be used only if the administrator's folder was opened.
  const cluster::AdminFolder& folder() const;
  const cluster::Manifest& manifest() const { return manifest_; }
  // The cluster's own list once it has been seen, and until then the configured one.
  const cluster::Machines& machines() const { return manifest_.machines; }

  // The result is valid until the next survey.
  const cluster::Observation& Survey();
  // After WaitFor, this is the survey that ended the wait. A further one could meet an election.
  const cluster::Observation& last_survey() const { return last_survey_; }
  // Surveys until `is_done` returns an empty string, which otherwise says what it waits for. That
  // text is shown when it changes. Fails with kDeadlineExceeded.
  Status WaitFor(const Invocation& invocation, Duration timeout,
                 const std::function<std::string(const cluster::Observation&)>& is_done);

 private:
  ClusterAccess(std::optional<cluster::AdminFolder> folder, cluster::Manifest manifest,
                const tls::TlsFiles& files);

  std::optional<cluster::AdminFolder> folder_;
  cluster::Manifest manifest_;
  cluster::Channels channels_;
  cluster::ControlClient client_{channels_};
  cluster::Observation last_survey_;
};

// Is ClusterAccess::WaitFor for a condition that makes its own observations.
Status WaitUntil(const Invocation& invocation, Duration timeout,
                 const std::function<std::string()>& is_done);

// Whether the record of this machine's node has a snapshot that the log no longer continues.
bool IsBehindLog(const cluster::Observation& seen, const cluster::Machine& machine);
// Returns why this machine is not a voter with a ready node and a whole copy, or an empty string.
std::string WhyNotHealthy(const cluster::Observation& seen, const cluster::Machine& machine);
// Returns the first reason why the cluster is not as its list says, or an empty string.
std::string WhyNotSettled(const cluster::Observation& seen, const cluster::Machines& machines);

// Fails if a host name does not resolve, or if two machines are at one address.
Status CheckHosts(const cluster::Machines& machines, const char* field);

}  // namespace holdfast::cli
