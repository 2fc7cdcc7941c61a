// The subcommand `holdfast region demo`.
#include <memory>

#include "programs/holdfast/verbs.h"
#include "tools/demo/regions/region_demo.h"

namespace holdfast::cli {

void AddRegionDemoCommand(CommandLine& line) {
  auto files = std::make_shared<demo::OutputFiles>(demo::OutputFiles{.check_first = true});
  line.Local(
          "region demo", "",
          "Show in about a minute how two regions keep one leader for each asset, while the cable "
          "between them breaks, one goes dark and comes back with its old leaders. Starts nodes "
          "and etcd members of its own on loopback and removes them afterwards; needs etcd.")
      .Path("--json", files->json, "Write the timeline and what was measured to this file as JSON")
      .Path("--plot", files->plot, "Write latency and ownership over time to this file as SVG")
      .Example("holdfast region demo --plot regions.svg")
      .Exits({kFailed})
      .Run([files](const Invocation& invocation) {
        return demo::RunRegionDemo(invocation, *files);
      });
}

}  // namespace holdfast::cli
