// `holdfast-bench`: the verbs of `holdfast bench`, which starts it. Wiring only.
#include <algorithm>
#include <string_view>
#include <vector>

#include "absl/synchronization/mutex.h"
#include "common/cmdline/command_line.h"
#include "programs/holdfast/bench_program.h"
#include "programs/holdfast/verbs.h"

int main(int argc, char** argv) {
  using namespace holdfast::cli;  // NOLINT(google-build-using-namespace): this is the program
  // As in main.cc: the detector would cost the clients, too.
  absl::SetMutexDeadlockDetectionMode(absl::OnDeadlockCycle::kIgnore);
  CommandLine line;
  DescribeBench(line);
  AddBenchVerbs(line);
  // It reads `holdfast bench ...`, so that help and errors name what people type.
  std::vector<const char*> words(argv, argv + argc);
  const std::string_view first = argc > 1 ? argv[1] : "";
  if (first != "__complete" && first != "--version") {
    words.insert(words.begin() + std::min(argc, 1), "bench");
  }
  return line.Run(static_cast<int>(words.size()), words.data());
}
