// The flags and the help text of `holdfast quota demo`.
#include <memory>

#include "programs/holdfast/verbs.h"
#include "tools/demo/quota/quota_demo.h"

namespace holdfast::cli {

void AddQuotaDemoCommand(CommandLine& line) {
  auto options = std::make_shared<demo::OutputFiles>(demo::OutputFiles{.check_first = true});
  line.Local("quota demo", "",
             "Demonstrate how three regions share a rate limit. In about a minute, it shows that "
             "the shares follow the demand, and that the limit holds while a region is cut off, "
             "the server is killed, and the limit is lowered. The demo starts its own server and "
             "agents on loopback and removes them afterwards.")
      .Path("--json", options->json, "Write the timeline and the measurements to this file as JSON")
      .Path("--plot", options->plot,
            "Plot the offered, admitted and leased rate of each region to this file as SVG")
      .Example("holdfast quota demo --plot quota.svg")
      .Exits({kFailed})
      .Run([options](const Invocation& invocation) {
        return demo::RunQuotaDemo(invocation, *options);
      });
}

}  // namespace holdfast::cli
