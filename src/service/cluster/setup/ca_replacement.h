// The workstation's part in replacing one CA. The new CA waits in a folder of its own until every
// machine uses it, so an interruption leaves a consistent state. Each method can be repeated.
// docs/internals/protocols/supervisor.md gives the order of the steps.
#pragma once

#include <cstdint>
#include <string>
#include <utility>
#include <vector>

#include "service/cluster/setup/admin_folder.h"

namespace holdfast::cluster {

class CaReplacement {
 public:
  // `name` is that of a CA. The folder must outlive the object.
  CaReplacement(const AdminFolder& folder, std::string name)
      : folder_(folder), name_(std::move(name)), next_(folder.NextPath(name_)) {}

  bool has_begun() const { return Exists(next_); }
  // Creates the new CA, and makes the workstation's files trust it too.
  Status Begin() const;
  // Call it once every machine trusts the new CA of the nodes.
  Status SwitchOwnCertificate(const Manifest& manifest) const;

  // These return the files that a machine still needs, which are also put into its folder.
  Result<CredentialTexts> PlanTrust(const Machine& machine, const MachineCertificates& current,
                                    bool keeps_old) const;
  // The keys are new too, since a thief could use any certificate for an old one.
  Result<CredentialTexts> PlanKeys(const Manifest& manifest, const Machine& machine,
                                   const MachineCertificates& current) const;
  // Returns the files for the global tier that a machine of the region has after this step, from 1
  // to 3. They are also put into its folder. The CA must be the global cluster's.
  Result<CredentialTexts> PlanTierFiles(const AdminFolder& region, const Machine& machine,
                                        std::uint64_t step) const;
  // Whether the machine's certificate for the API is from a CA that is being replaced.
  bool HasOldApiCertificate(const std::string& chain) const;

  // Puts the new CA in the place of the old one, which the workstation's files no longer trust.
  Status Finish() const;

 private:
  std::string ReadNew() const { return ReadOrEmpty(next_ / (name_ + "-ca.pem")); }
  // Returns the CAs that are being replaced, which never include one of the user.
  std::string ReadOld() const;
  Path current_path() const { return folder_.root() / "ca" / (name_ + "-ca.pem"); }
  // Returns the CA files of the administrator and the clients, or none for the nodes' CA.
  Result<std::vector<Path>> ListClientFiles() const;

  const AdminFolder& folder_;
  std::string name_;
  Path next_;
};

}  // namespace holdfast::cluster
