// Starts a program of the portable tarball with the tarball's own dynamic loader and libraries.
//
// An executable names its loader by an absolute path, but the tarball may be unpacked anywhere.
// Each program in its bin/ is therefore a copy of this static launcher:
//
//   bin/NAME                     this launcher
//   lib/holdfast/programs/NAME   the real program
//   lib/holdfast/loaders/NAME    a link to the loader, so that the process is still called NAME
//   lib/holdfast/*.so.*          the libraries
//
// The launcher leaves the environment unchanged. With LD_LIBRARY_PATH, the command of
// `holdfast lock` would load the bundled libraries too.
#include <cerrno>
#include <cstdio>
#include <filesystem>
#include <string>
#include <system_error>
#include <vector>

#include <sys/auxv.h>
#include <unistd.h>

namespace {

constexpr int kUnavailable = 69;

}  // namespace

int main(int argc, char** argv) {
  // Unlike /proc/self/exe, this path is also known where /proc is not mounted.
  // NOLINTNEXTLINE(performance-no-int-to-ptr)
  const auto* started_as = reinterpret_cast<const char*>(getauxval(AT_EXECFN));
  std::error_code failure;
  const std::filesystem::path self = std::filesystem::canonical(started_as, failure);
  if (failure) {
    std::fprintf(stderr, "holdfast: cannot resolve %s: %s\n", started_as,
                 failure.message().c_str());
    return kUnavailable;
  }
  const std::filesystem::path bundle = self.parent_path().parent_path() / "lib/holdfast";
  const std::filesystem::path loader = bundle / "loaders" / self.filename();
  const std::filesystem::path program = bundle / "programs" / self.filename();

  // The loader expands $ORIGIN after it has split the search path, so the folder may have any name.
  std::vector<const char*> words = {self.c_str(), "--library-path", "$ORIGIN/..",
                                    "--argv0",    self.c_str(),     program.c_str()};
  words.insert(words.end(), argv + (argc > 0 ? 1 : 0), argv + argc);
  words.push_back(nullptr);
  execv(loader.c_str(), const_cast<char* const*>(words.data()));
  std::fprintf(stderr,
               "holdfast: cannot run %s: %s\nThis program needs the rest of its tarball. To put it "
               "on your PATH, create a symbolic link instead of a copy.\n",
               loader.c_str(), std::generic_category().message(errno).c_str());
  return kUnavailable;
}
