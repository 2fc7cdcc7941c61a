#include "service/cluster/setup/folder_plan.h"

#include <fmt/format.h>
#include <fmt/ranges.h>

#include "common/base/status_macros.h"
#include "common/storage/posix_file_system.h"
#include "service/cluster/setup/folder_texts.h"

namespace holdfast::cluster {

Result<std::vector<std::string>> FolderPlan::MergeEdits(const std::string& base,
                                                        const std::string& edited) {
  std::string& config = files.at(kConfigName);
  HF_ASSIGN_OR_RETURN(const TextMap planned, ParseSettings(config));
  HF_ASSIGN_OR_RETURN(config, MergeConfig(base, edited, config));
  HF_ASSIGN_OR_RETURN(const TextMap merged, ParseSettings(config));
  std::vector<std::string> kept = DifferingKeys(planned, merged);
  if (!kept.empty()) {
    notes.push_back(fmt::format("kept the edits of {}", fmt::join(kept, ", ")));
  }
  return kept;
}

Result<TextMap> ReadMachineFolder(const Path& folder) {
  std::vector<Path> paths = {kConfigName};
  if (Exists(folder / kCredentialsName)) {
    HF_ASSIGN_OR_RETURN(const auto names,
                        storage::PosixFileSystem().List(folder / kCredentialsName));
    for (const std::string& name : names) {
      paths.push_back(Path(kCredentialsName) / name);
    }
    std::erase(paths, Path(kPermitName));
  }
  TextMap files;
  for (const Path& path : paths) {
    if (std::error_code ignored; std::filesystem::is_regular_file(folder / path, ignored)) {
      HF_ASSIGN_OR_RETURN(files[path], ReadSmallFile(folder / path));
    }
  }
  return files;
}

}  // namespace holdfast::cluster
