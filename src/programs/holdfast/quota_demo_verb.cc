#include <memory>
#include <stop_token>
#include <string>

#include "programs/holdfast/verbs.h"
#include "tools/demo/demo_runner.h"
#include "tools/demo/quota/quota_demo.h"

namespace holdfast::cli {
namespace {

constexpr Duration kStep = Millis(500);

std::string PictureOf(const DemoReport& report, const QuotaRecord& record) {
  QuotaCurves curves = record.Curves(kStep);
  const BoundUse bound = record.Bound();
  curves.title = bound.holds() && report.failed() == 0
                     ? "Three regions share a quota: all assertions hold"
                     : "Three regions share a quota: an assertion does NOT hold";
  return ToPlot(curves);
}

int RunQuotaDemo(const Invocation& invocation, const DemoFiles& files) {
  QuotaRecord record = NewQuotaRecord();
  return RunDemoWithFiles(
      invocation, files,
      {.show = [&](DemoReport& report,
                   const std::stop_token& stop) { return ShowQuota(report, record, stop); },
       .measured = [&] { return record.ToObject(kStep); },
       .picture = [&](const DemoReport& report) { return PictureOf(report, record); }});
}

}  // namespace

void AddQuotaDemoVerb(CommandLine& line) {
  auto options = std::make_shared<DemoFiles>();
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
      .Run([options](const Invocation& invocation) { return RunQuotaDemo(invocation, *options); });
}

}  // namespace holdfast::cli
