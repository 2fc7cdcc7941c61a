// The flags and the help text of `holdfast quota demo`.
#include <memory>

#include "programs/holdfast/verbs.h"
#include "tools/demo/quota/quota_demo.h"

namespace holdfast::cli {

void AddQuotaDemoCommand(CommandLine& line) {
  auto options = std::make_shared<demo::OutputFiles>(demo::OutputFiles{.check_first = true});
  line.Local("quota demo", "",
             "Show in about a minute how three regions share a limit: it follows the demand, "
             "and holds while a region is cut off, the server is killed and the limit gets "
             "smaller. Starts a server and agents of its own on loopback and removes them "
             "afterwards.")
      .Path("--json", options->json,
            "Write the timeline and what was measured to this file as JSON")
      .Path("--plot", options->plot,
            "Write what was asked for, admitted and leased in each region to this file as SVG")
      .Example("holdfast quota demo --plot quota.svg")
      .Exits({kFailed})
      .Run([options](const Invocation& invocation) {
        return demo::RunQuotaDemo(invocation, *options);
      });
}

}  // namespace holdfast::cli
