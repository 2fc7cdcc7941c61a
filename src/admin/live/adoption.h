// Builds an administrator's folder from the running machines, after the old one was lost.
#pragma once

#include <string>
#include <vector>

#include "admin/live/invitation_file.h"
#include "admin/plan/step.h"
#include "service/cluster/setup/admin_folder.h"

namespace holdfast::admin {

struct AdoptionRequest {
  std::vector<Invitation> invitations;  // There must be one for each cluster.
  Machines hosts;                       // As in ReplaceCaRequest.
  std::string api_ca;                   // CAs that the clients trust, besides the machines' own.
  Duration timeout{};
  bool is_dry_run = false;
};

// Writes the folder, and gives the machines its token in place of the lost one. The folder has no
// key of a CA until they have been replaced. It can be repeated until then. Returns a sentence for
// each step.
Result<std::vector<std::string>> Adopt(const AdoptionRequest& request,
                                       const cluster::AdminFolder& root, const Notify& notify);

}  // namespace holdfast::admin
