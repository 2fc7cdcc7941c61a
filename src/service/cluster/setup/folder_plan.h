// The files of a machine's folder in memory, so that a command can refuse before it writes any.
#pragma once

#include <string>
#include <vector>

#include "service/cluster/setup/config_edits.h"
#include "service/cluster/supervisor/files.h"

namespace holdfast::cluster {

// What a command has kept or left out, in words for the operator.
using Notes = std::vector<std::string>;

struct FolderPlan {
  TextMap files;  // The text for each relative path.
  Notes notes;

  // Adds the edits that led from `base` to `edited` to the planned configuration. It returns the
  // settings that this has changed, and names them in a note.
  Result<std::vector<std::string>> MergeEdits(const std::string& base, const std::string& edited);
};

// Reads the configuration and the credentials, as far as they exist. It leaves out an old permit.
Result<TextMap> ReadMachineFolder(const Path& folder);

}  // namespace holdfast::cluster
