// The subcommand `holdfast region demo`.
#include <memory>

#include "programs/holdfast/verbs.h"
#include "tools/demo/regions/region_demo.h"

namespace holdfast::cli {

void AddRegionDemoCommand(CommandLine& line) {
  auto files = std::make_shared<demo::OutputFiles>(demo::OutputFiles{.check_first = true});
  line.Local(
          "region demo", "",
          "Demonstrate failover between two regions. In about a minute, it shows that each asset "
          "of a trading system keeps one leader while the link between the regions fails, and "
          "while one region stops and later returns with its old leaders. The demo needs etcd. It "
          "starts its own nodes and etcd members on loopback and removes them afterwards.")
      .Path("--json", files->json, "Write the timeline and the measurements to this file as JSON")
      .Path("--plot", files->plot, "Write latency and ownership over time to this file as SVG")
      .Example("holdfast region demo --plot regions.svg")
      .Exits({kFailed})
      .Run([files](const Invocation& invocation) {
        return demo::RunRegionDemo(invocation, *files);
      });
}

}  // namespace holdfast::cli
