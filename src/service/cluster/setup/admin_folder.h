// The administrator's folder, which has a cluster's CAs, tokens and manifest. The folders of the
// machines are written beside it. No method replaces a key, a token or an edit, so each can be
// repeated.
#pragma once

#include <string>
#include <vector>

#include "common/tls/tls_files.h"
#include "holdfast/result.h"
#include "service/cluster/setup/authorities.h"
#include "service/cluster/setup/manifest.h"
#include "service/cluster/setup/peer_settings.h"
#include "service/cluster/setup/sites.h"
#include "service/cluster/supervisor/files.h"

namespace holdfast::cluster {

// In a profile that `holdfast identity` has written, this file has the name of the identity.
inline constexpr const char* kProfileOwnerFile = "in-log";

// With regions, the folder `admin` has no cluster of its own. Each region and the global cluster
// has one of these in admin/regions, and they share the CAs and the tokens of that root.
class AdminFolder {
 public:
  explicit AdminFolder(const Path& path);

  const Path& path() const { return path_; }
  const Path& root() const { return root_; }
  // This is empty for the root, and kGlobalName for the global cluster.
  const std::string& region() const { return region_; }
  bool is_global() const { return region_ == kGlobalName; }
  bool HasRegions() const;
  // The folder need not exist. An empty name gives the root.
  AdminFolder ForRegion(const std::string& name) const { return {root_, name}; }
  // Returns the global cluster and then the regions, or only this folder if there are none.
  Result<std::vector<AdminFolder>> ListClusters() const;
  Result<Sites> ReadSites() const;

  Authorities authorities() const { return {root_ / "ca", parent_, is_global()}; }
  // While a CA is being replaced, this folder has the new one.
  Path NextPath(const std::string& authority) const { return root_ / "ca" / ("next-" + authority); }
  Authorities NextAuthority(const std::string& name) const {
    return {NextPath(name), parent_, is_global()};
  }
  Path FolderOf(const Machine& machine) const { return authorities().FolderOf(machine); }
  // Returns the folder to copy to the machine, which has all of its roles.
  Path CopyFor(const Machine& machine) const { return parent_ / machine.name; }
  // An identity's home has its token. It is also its profile, unless there are regions.
  Path HomeOf(const std::string& identity) const;
  Path ProfileIn(const Path& home) const;
  Path FolderOf(const ClientIdentity& identity) const { return ProfileIn(HomeOf(identity.name)); }
  // Whether `holdfast identity` has written the folder of this client.
  bool IsInLog(const std::string& name) const { return Exists(HomeOf(name) / kProfileOwnerFile); }
  // Creates what this cluster's profile lacks, and gives it the token and the CAs of `home`.
  Status WriteProfile(const Manifest& manifest, const Path& home, bool is_reader = false) const;
  // Returns the homes of the administrator and of all clients.
  Result<std::vector<Path>> ListHomes() const;
  // The files with which the administrator connects to supervisors.
  tls::TlsFiles control_files() const;
  // This folder has the key with which a region enters the global tier.
  Path tier_key_path() const { return root_ / "ca/regions" / region_; }
  // This folder has the certificate of an invitation, until the CAs have been replaced.
  Path invited_path() const { return path_ / "invited"; }
  Path control_path() const { return is_global() ? path_ : root_; }

  bool HasManifest() const;
  Result<Manifest> ReadManifest() const;

  // Creates the CAs if this is a new cluster, and writes all folders. It writes nothing if a
  // change contradicts an edit.
  Result<Notes> Initialize(Manifest manifest) const;
  // Puts a new list into the manifest and into all folders that exist. It needs no CA key.
  Result<Notes> UpdateMachines(const Machines& machines) const;
  // Writes the manifest and the profiles of a cluster that runs, but that this folder has not set
  // up. Each of `machines` gets a folder with its own settings, but no certificates. It needs no CA
  // key.
  Status Learn(Manifest manifest, const std::vector<PeerSettings>& machines) const;
  // Writes a machine's whole folder, with new certificates and the settings of `peers`.
  Result<Notes> WriteNewMachine(const Manifest& manifest, const Machine& machine,
                                const std::vector<PeerSettings>& peers) const;

  // Fails if the machine's folder was written for another region than this, or has a region's keys
  // although `region` is empty, which stands for a witness.
  Status CheckFolderIsFor(const Machine& machine, const std::string& region) const;
  // Makes the cluster of the root this region. Its folders are written by Initialize afterwards.
  Status TakeOverRoot() const;
  // Deletes this region's profiles, and moves its folder and its machines' to admin/removed.
  Status Retire() const;

  // This file exists once the folder has seen its cluster run.
  Path founded_path() const { return path_ / "founded"; }
  // Writes that file, and deletes old permits. Call it whenever the cluster is seen.
  Status RecordFounding(const Machines& machines) const;

 private:
  AdminFolder(const Path& root, const std::string& region);

  Result<std::vector<std::string>> ListClients() const;
  // The root is also the administrator's profile for one of the regions.
  bool LendsProfileToRoot() const;
  Status DeletePermits(const Machines& machines) const;
  // Returns the settings in those folders of these machines that exist.
  Result<std::vector<PeerSettings>> ReadSettings(const Machines& machines) const;

  // Returns the manifest from which the folders were last written. The operator may have changed
  // the other one since.
  Result<Manifest> ReadWrittenManifest() const;
  // Creates what a client's folder lacks, and returns its token.
  Result<std::string> CreateClient(const Manifest& manifest, const ClientIdentity& identity) const;
  Status UpdateClients(const Manifest& before, const Manifest& manifest, Notes& notes) const;
  Result<FolderPlan> PlanMachine(const Manifest& before, const Manifest& manifest,
                                 const Machine& machine) const;
  // Adds each client's token, unless it is among `issued` and the operator has deleted it since.
  Status AddClientTokens(const Manifest& manifest, const TokenHashes& issued,
                         FolderPlan& plan) const;
  // Creates what the clients' folders lack, and records the hashes of their tokens.
  Status WriteClients(Manifest& manifest) const;
  Status StoreManifests(const Manifest& manifest) const;
  Status StoreSettings(const Manifest& manifest, const Machine& machine,
                       const FolderPlan& plan) const;
  Status WriteMachine(const Manifest& manifest, const Machine& machine, const FolderPlan& plan,
                      Notes& notes) const;

  Path root_;
  std::string region_;
  Path path_;
  Path parent_;
};

}  // namespace holdfast::cluster
