// Decides what `holdfast cluster install` writes on a machine that already has a configuration.
#pragma once

#include "common/base/time.h"
#include "service/cluster/setup/folder_plan.h"

namespace holdfast::cluster {

// Each map has the text for each relative path.
struct InstallSources {
  TextMap last;     // The folder that was installed last. Release 0.3.0 has not recorded it.
  TextMap machine;  // What the service uses now.
  TextMap folder;
};

// Applies the changes of the folder, and keeps those that were made on the machine. It refuses the
// folder of another cluster, and names a setting or file that both have changed.
Result<FolderPlan> PlanInstall(const InstallSources& sources, WallTime now);

}  // namespace holdfast::cluster
