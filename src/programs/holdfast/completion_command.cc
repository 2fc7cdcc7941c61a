#include <memory>
#include <string>

#include "common/cmdline/words.h"
#include "programs/holdfast/verbs.h"

namespace holdfast::cli {

void AddCompletionCommand(CommandLine& line) {
  auto shell = std::make_shared<std::optional<std::string>>();
  line.Local("completion", "Tools", "Print a shell completion script.")
      .Choice("SHELL", *shell, {"bash", "zsh", "fish"}, "Shell to print the script for")
      .Required()
      .Example("source <(holdfast completion bash)")
      .Exits({})
      .Run([shell](const Invocation& /*invocation*/) {
        PrintRaw(CompletionScript(**shell));
        return static_cast<int>(kDone);
      });
}

}  // namespace holdfast::cli
