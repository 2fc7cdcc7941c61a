#include "common/process/program_path.h"

#include <cerrno>
#include <cstdlib>
#include <filesystem>
#include <system_error>

#include <sys/auxv.h>

namespace holdfast::cli {
namespace {

// The programs of the tarball are started through its own dynamic loader (src/programs/launcher).
// The kernel then runs that loader as the program, so it reports no interpreter.
bool IsStartedByLauncher() {
  return getauxval(AT_BASE) == 0;
}

}  // namespace

std::string ProgramPath() {
  if (IsStartedByLauncher()) {
    return program_invocation_name;  // The launcher passes its own absolute path.
  }
  std::error_code failed;
  const auto path = std::filesystem::read_symlink("/proc/self/exe", failed);
  return failed ? "/proc/self/exe" : path.string();
}

std::string PathBeside(const std::string& program) {
  return std::filesystem::path(ProgramPath()).replace_filename(program).string();
}

void UseBundledEncodings() {
  if (IsStartedByLauncher()) {
    // NOLINTNEXTLINE(concurrency-mt-unsafe): the caller has not started other threads.
    setenv("GCONV_PATH", PathBeside("../lib/holdfast/gconv").c_str(), 1);
  }
}

}  // namespace holdfast::cli
