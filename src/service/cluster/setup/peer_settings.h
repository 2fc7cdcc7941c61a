// Decides which settings a new machine takes over from its peers.
#pragma once

#include <vector>

#include "service/cluster/setup/folder_plan.h"
#include "service/cluster/setup/manifest.h"
#include "service/cluster/setup/token_lists.h"
#include "service/cluster/supervisor/machine_settings.h"

namespace holdfast::cluster {

struct PeerSettings {
  Machine machine;
  MachineSettings settings;
};

// Returns the folder of `machine` without its keys and certificates. It has the settings of the
// peers with its own name and addresses. It refuses if the peers
// differ. There must be at least one, which may be the machine itself. Addresses and paths
// that the operator has chosen in its `existing` configuration stay.
Result<FolderPlan> InheritSettings(const Manifest& manifest, const Machine& machine,
                                   const std::vector<PeerSettings>& peers,
                                   const std::string& existing = {});

// Fails if the files of `fresh` give an identity other rights than those of `peer` do, or have a
// token that `peer` lacks.
Status CheckNoMoreRights(const PeerSettings& fresh, const PeerSettings& peer);

// Adds the operator's edits of a folder that exists to such a plan. `generated` is its
// configuration without edits. Edits that would give other rights than the peers do are refused.
Result<FolderPlan> KeepFolderEdits(FolderPlan plan, const std::string& generated,
                                   const TextMap& existing);

}  // namespace holdfast::cluster
