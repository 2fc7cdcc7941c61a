// What a new machine takes over from another one: its configuration, and the files that it names.
#pragma once

#include <map>
#include <string>

#include "holdfast/result.h"
#include "service/cluster/supervisor/files.h"

namespace holdfast::cluster {

struct MachineSettings {
  std::string config;  // The text of the configuration file.
  std::string folder;  // The absolute path from which its relative paths count.
  // These two have the text for each absolute path. The machine's own keys and certificates are
  // left out, and so are files that cannot be read.
  std::map<std::string, std::string> token_files;
  std::map<std::string, std::string> other_files;
};

Result<MachineSettings> ReadMachineSettings(const Path& config_path);

}  // namespace holdfast::cluster
