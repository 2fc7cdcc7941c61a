#include <memory>
#include <string>

#include "common/cmdline/words.h"
#include "programs/holdfast/verbs.h"

namespace holdfast::cli {

void AddCompletionCommand(CommandLine& line) {
  auto shell = std::make_shared<std::optional<std::string>>();
  line.Local("completion", "Service",
             "Print what makes a shell complete verbs and options of holdfast.")
      .Choice("SHELL", *shell, {"bash", "zsh", "fish"}, "The shell")
      .Required()
      .Example("source <(holdfast completion bash)")
      .Exits({})
      .Run([shell](const Invocation& /*invocation*/) {
        PrintRaw(CompletionScript(**shell));
        return static_cast<int>(kDone);
      });
}

}  // namespace holdfast::cli
