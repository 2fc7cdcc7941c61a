// Installs a machine's folder as the systemd service `holdfast`.
#pragma once

#include <string>

#include "holdfast/result.h"
#include "service/cluster/setup/folder_plan.h"

namespace holdfast::cluster {

struct Installation {
  std::string config;
  std::string data_directory;
  std::string note;  // What else the user should know. It may be empty.
  Notes kept;        // The changes on the machine that the folder lacks.
};

// Needs root. It can be repeated with another copy of the folder, and keeps the data and the edits
// on the machine.
Result<Installation> InstallService(const Path& folder, bool start);

}  // namespace holdfast::cluster
