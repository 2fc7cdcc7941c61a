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
#include "service/cluster/supervisor/files.h"

namespace holdfast::cluster {

// In a profile that `holdfast identity` has written, this file has the name of the identity.
inline constexpr const char* kProfileOwnerFile = "in-log";

class AdminFolder {
 public:
  explicit AdminFolder(const Path& path);

  const Path& path() const { return path_; }
  Authorities authorities() const { return {path_ / "ca", parent_}; }
  // While a CA is being replaced, this folder has the new one.
  Path NextPath(const std::string& authority) const { return path_ / "ca" / ("next-" + authority); }
  Authorities NextAuthority(const std::string& name) const { return {NextPath(name), parent_}; }
  Path FolderOf(const Machine& machine) const { return parent_ / machine.name; }
  Path FolderOf(const ClientIdentity& identity) const;
  // Whether `holdfast identity` has written the folder of this client.
  bool IsInLog(const std::string& name) const {
    return Exists(path_ / "clients" / name / kProfileOwnerFile);
  }
  Result<std::vector<std::string>> ListClients() const;
  // The files with which the administrator connects to supervisors.
  tls::TlsFiles control_files() const;

  bool HasManifest() const;
  Result<Manifest> ReadManifest() const;

  // Creates the CAs if this is a new cluster, and writes all folders. A new cluster gets a permit
  // if `wants_permit` is set. One that was not used yet moves to the first machine.
  // It writes nothing if a change contradicts an edit.
  Result<Notes> Initialize(Manifest manifest, bool wants_permit) const;
  // Puts a new list into the manifest and into all folders that exist. It needs no CA key.
  Result<Notes> UpdateMachines(const Machines& machines) const;
  // Writes a machine's whole folder, with new certificates and the settings of `peers`.
  Result<Notes> WriteNewMachine(const Manifest& manifest, const Machine& machine,
                                const std::vector<PeerSettings>& peers) const;
  // Returns the settings in those folders of these machines that exist.
  Result<std::vector<PeerSettings>> ReadSettings(const Machines& machines) const;

  // This file exists once the folder has seen its cluster run.
  Path founded_path() const { return path_ / "founded"; }
  // Writes that file, and deletes the copies of the permit. Call it whenever the cluster is seen.
  Status RecordFounding(const Machines& machines) const;

 private:
  Status PlacePermit(const Machines& before, const Machines& machines, bool wants_permit) const;
  Status DeletePermits(const Machines& machines) const;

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
  Status WriteMachine(const Manifest& manifest, const Machine& machine, const FolderPlan& plan,
                      Notes& notes) const;

  Path path_;
  Path parent_;
};

}  // namespace holdfast::cluster
