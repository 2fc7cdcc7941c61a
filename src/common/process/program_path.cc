#include "common/process/program_path.h"

#include <filesystem>
#include <system_error>

namespace holdfast::cli {

std::string ProgramPath() {
  std::error_code failed;
  const auto path = std::filesystem::read_symlink("/proc/self/exe", failed);
  return failed ? "/proc/self/exe" : path.string();
}

std::string PathBeside(const std::string& program) {
  return std::filesystem::path(ProgramPath()).replace_filename(program).string();
}

}  // namespace holdfast::cli
