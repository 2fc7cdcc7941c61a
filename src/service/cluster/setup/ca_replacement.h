// The workstation's part in replacing one CA. The new CA waits in a folder of its own until every
// machine uses it, so an interruption leaves a consistent state. Each method can be repeated.
// docs/internals/protocols/administration.md gives the order of the steps.
#pragma once

#include <string>
#include <utility>
#include <vector>

#include "service/cluster/setup/admin_folder.h"

namespace holdfast::cluster {

// Returns `bundle` followed by those certificates of `more` that it lacks.
std::string MergeCertificates(const std::string& bundle, const std::string& more);

class CaReplacement {
 public:
  // `name` is that of a CA. The folder must outlive the object.
  CaReplacement(const AdminFolder& folder, std::string name)
      : folder_(folder), name_(std::move(name)), next_(folder.NextPath(name_)) {}

  bool has_begun() const { return Exists(next_); }
  // Whether SwitchOwnCertificate was called, which comes before the first key of a machine.
  bool has_issued() const { return Exists(next_ / "control.pem"); }
  // These return the certificates that the workstation trusts, and that of the new CA.
  std::string ReadTrusted() const { return ReadOrEmpty(current_path()); }
  std::string ReadNew() const { return ReadOrEmpty(next_ / (name_ + "-ca.pem")); }

  // Makes the workstation trust these CAs too, until Finish is called.
  Status Trust(const std::string& authorities) const;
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
  // Returns the files for the global tier that a machine of the region gets, which trusts `current`
  // so far. They are also put into its folder. The CA must be the global cluster's.
  Result<CredentialTexts> PlanTierFiles(const AdminFolder& region, const Machine& machine,
                                        const std::string& current, bool has_new_keys,
                                        bool keeps_old) const;
  // Whether the machine's certificate for the API is from a CA that is being replaced.
  bool HasOldApiCertificate(const std::string& chain) const;
  // Whether that holds for the machine, or for its folder although the machine has a new one.
  bool NeedsApiKeys(const Machine& machine, const MachineCertificates& current) const;

  // Puts the new CA in the place of the old one, which the workstation's files no longer trust.
  Status Finish() const;

 private:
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
