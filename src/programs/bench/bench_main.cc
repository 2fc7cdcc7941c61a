// The program `holdfast-bench`, which `holdfast bench` starts.
#include <algorithm>
#include <string_view>
#include <vector>

#include "absl/synchronization/mutex.h"
#include "common/base/environment.h"
#include "common/base/openssl_lifetime.h"
#include "common/cmdline/command_line.h"
#include "programs/holdfast/bench_program.h"
#include "programs/holdfast/verbs.h"
#include "tools/bench/fleet_generator.h"

int main(int argc, char** argv) {
  using namespace holdfast::cli;  // NOLINT(google-build-using-namespace): this is the program
  // As in the program `holdfast`: Abseil's deadlock detector would slow the clients down.
  absl::SetMutexDeadlockDetectionMode(absl::OnDeadlockCycle::kIgnore);
  holdfast::DisableOpenSslCleanupAtExit();
  holdfast::UseSystemResolver();
  const std::string_view first = argc > 1 ? argv[1] : "";
  if (first == holdfast::bench::kGeneratorArgument) {
    const holdfast::Status ran = holdfast::bench::RunFleetGenerator({argv + 2, argv + argc});
    if (!ran.ok()) {
      PrintError(Format::kText, ran.error());
    }
    return ran.ok() ? kDone : ExitCodeOf(ran.error());
  }
  CommandLine line;
  DescribeBench(line);
  AddBenchVerbs(line);
  // The parser sees `holdfast bench ...`, so that help and errors name what people type.
  std::vector<const char*> words(argv, argv + argc);
  if (first != "__complete" && first != "--version") {
    words.insert(words.begin() + std::min(argc, 1), "bench");
  }
  return line.Run(static_cast<int>(words.size()), words.data());
}
