// Runs planners against real clusters, from an administrator's folder, a machine's configuration or
// a client's profile.
#pragma once

#include <functional>
#include <memory>
#include <optional>
#include <string>
#include <vector>

#include "admin/live/connections.h"
#include "admin/live/waiting.h"
#include "admin/plan/change.h"

namespace holdfast::admin {

// How a command that needs only the API reaches its service.
struct ApiAccess {
  client::ClientOptions options;
  std::string profile;  // It is used if it is an administrator's folder.
  // A region's profile has these two.
  std::string region;
  std::vector<std::string> global_endpoints;
};

struct RunOptions {
  std::string command;  // Other administrators are shown it.
  Duration timeout = Seconds(600);
  bool is_dry_run = false;
  std::function<bool()> is_interrupted = {};  // The run ends without an error once this holds.
};

struct RunResult {
  Facts facts;                // The last observation.
  std::vector<Step> preview;  // The steps of a dry run.
};

// Not thread-safe.
class Workstation {
 public:
  // Which clusters of a folder with regions a command is about.
  enum class Scope : std::uint8_t {
    kOne,      // The profile must name one.
    kProfile,  // It is the one that the profile names, or all of them for the folder's root.
    kAll,
  };

  // Each returns an error that names the flag if the path is not what it should be.
  static Result<std::unique_ptr<Workstation>> OpenFolder(const std::string& path, Scope scope,
                                                         Notify notify);
  static Result<std::unique_ptr<Workstation>> OpenMachine(const std::string& config, Notify notify);
  // The commands cover all regions.
  static Result<std::unique_ptr<Workstation>> OpenService(const ApiAccess& access, Notify notify);

  // The administrator's folder, which must have been opened.
  cluster::Path root() const { return connections_.FolderOf({}).root(); }

  // The region or the global cluster whose profile was opened, if it was not the folder's root.
  const std::optional<std::string>& named_cluster() const { return named_cluster_; }

  // Blocks until the planner is done. A later run starts from the clusters that this one has found.
  Result<RunResult> Run(Planner& planner, const RunOptions& options);

 private:
  Workstation(std::optional<cluster::AdminFolder> root, std::optional<tls::TlsFiles> node_files,
              Result<client::ClientOptions> api, Notify notify)
      : connections_(std::move(root), std::move(node_files), std::move(api)),
        notify_(std::move(notify)) {}

  // Takes the targets from the folder. Without `only`, it takes all of them.
  Status ReadTargets(const std::optional<std::string>& only);
  void AskToInstallFolders(const Step& step) const;

  Connections connections_;
  const Notify notify_;
  std::vector<Target> targets_;
  std::optional<std::string> named_cluster_;
  bool finds_regions_ = false;
};

}  // namespace holdfast::admin
