// The connections of a command to the supervisors and to the API of each cluster.
#pragma once

#include <map>
#include <memory>
#include <mutex>
#include <optional>
#include <string>
#include <utility>
#include <vector>

#include "holdfast/client.h"
#include "service/cluster/setup/admin_folder.h"
#include "service/cluster/supervisor/control_client.h"

namespace holdfast::admin {

// Returns the options with which the folder's administrator calls the API, without endpoints.
Result<client::ClientOptions> ReadApiOptions(const cluster::AdminFolder& root);

// The supervisors of one cluster.
struct Supervisors {
  Supervisors(const tls::TlsFiles& files, bool wide_area) : channels(files, {}, wide_area) {}

  cluster::Channels channels;
  cluster::ControlClient client{channels};
};

// Thread-safe, except for Reset.
class Connections {
 public:
  // The supervisors are reached with the certificates in `root`, or else with `node_files`.
  Connections(std::optional<cluster::AdminFolder> root, std::optional<tls::TlsFiles> node_files,
              Result<client::ClientOptions> api)
      : root_(std::move(root)), node_files_(std::move(node_files)), api_(std::move(api)) {}

  bool has_folder() const { return root_.has_value(); }
  // Returns the folder of a cluster, or the root for an empty name. There must be a folder.
  cluster::AdminFolder FolderOf(const std::string& cluster) const;

  // Fails if there is no valid certificate for that cluster.
  Result<cluster::ControlClient*> ReachSupervisors(const std::string& cluster);

  // Each call gives up after `timeout`, if that is shorter than the user's.
  Result<client::Client*> ReachApi(const std::vector<std::string>& endpoints,
                                   Duration timeout = Duration::max());

  // Closes all connections. Call it when the folder's certificates have changed.
  void Reset();

 private:
  Result<tls::TlsFiles> PrepareFiles(const std::string& cluster) const;

  const std::optional<cluster::AdminFolder> root_;
  const std::optional<tls::TlsFiles> node_files_;
  const Result<client::ClientOptions> api_;
  std::mutex mutex_;
  std::map<std::string, std::unique_ptr<Supervisors>> supervisors_;
  std::map<std::pair<std::vector<std::string>, Duration>, std::unique_ptr<client::Client>> clients_;
};

}  // namespace holdfast::admin
