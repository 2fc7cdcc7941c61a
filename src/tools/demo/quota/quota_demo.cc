#include "tools/demo/quota/quota_demo.h"

#include <algorithm>
#include <functional>
#include <memory>
#include <sstream>
#include <string>
#include <utility>
#include <vector>

#include <fmt/format.h>
#include <fmt/ranges.h>

#include "client/connect/service.h"
#include "common/base/status_macros.h"
#include "common/cmdline/quota_text.h"
#include "common/process/free_port.h"
#include "common/process/program_path.h"
#include "tools/demo/fault_proxy.h"
#include "tools/demo/holdfast_server.h"
#include "tools/demo/quota/quota_assertions.h"
#include "tools/demo/quota/quota_load.h"

namespace holdfast::demo {
namespace {

constexpr const char* kPool = "api";
constexpr Duration kLease = Seconds(5);
constexpr QuotaSize kPoolSize{.rate = 2000 * kOneToken, .burst = 1000 * kOneToken};
constexpr QuotaSize kSmallerLimit{.rate = 1000 * kOneToken, .burst = 500 * kOneToken};
constexpr std::size_t kCutOffRegion = 2;

constexpr Duration kStepTimeout = Seconds(20);
constexpr Duration kObservation = Seconds(2);
constexpr Duration kServerDowntime = Millis(1500);
constexpr Duration kPollInterval = Millis(50);
constexpr Duration kSampleStep = Millis(500);

using Rates = std::vector<MilliTokens>;

Rates PerSecond(const std::vector<MilliTokens>& tokens) {
  Rates rates;
  for (const MilliTokens one : tokens) {
    rates.push_back(one * kOneToken);
  }
  return rates;
}

class QuotaDemo {
 public:
  QuotaDemo(Fixture& fixture, Process& server, DemoReport& report, QuotaRecord& record,
            std::stop_token stop)
      : fixture_(fixture),
        server_(server),
        report_(report),
        record_(record),
        stop_(std::move(stop)) {}

  Status Run();

 private:
  Status StartAgents();
  // Runs `holdfast quota ARGUMENTS` as a user would, and shows the command in the report.
  Status RunQuotaCommand(const std::string& arguments);

  // These are the scenes. Each returns false if the demo must not continue.
  bool ShareTheLimit();
  bool FollowTheDemand();
  bool CutARegionOff();
  bool KillTheServer();
  Status LowerTheLimit();

  Duration Now() const { return report_.Elapsed(); }
  // Adds `text` to the report and `label` to the plot.
  void NoteEvent(const std::string& actor, const std::string& text, const std::string& label);
  void SetDemand(const Rates& rates, const std::string& label);
  // Records the assertion, unless the demo was interrupted before it could become true.
  void Assert(const char* actor, const Assertion& assertion, const std::string& suffix = {});
  // Waits until the regions have leased these rates, and asserts that they have.
  void AssertLeases(const Rates& rates, Duration since);
  // Observes for a while, and asserts that the limit is used but not exceeded.
  void AssertLimitIsUsed(const QuotaSize& limit);
  // Collects responses until the condition holds or the timeout has passed.
  bool WaitUntil(Duration timeout, const std::function<bool()>& condition);
  void Observe(Duration time) {
    WaitUntil(time, [] { return false; });
  }

  Fixture& fixture_;
  Process& server_;
  DemoReport& report_;
  QuotaRecord& record_;
  const std::stop_token stop_;
  FaultProxy proxy_;  // It lies between the server and the region that gets cut off.
  std::unique_ptr<QuotaLoad> load_;
};

void QuotaDemo::NoteEvent(const std::string& actor, const std::string& text,
                          const std::string& label) {
  report_.Note(actor, text);
  record_.AddEvent(Now(), label);
}

void QuotaDemo::SetDemand(const Rates& rates, const std::string& label) {
  std::string text;
  for (std::size_t i = 0; i < rates.size(); ++i) {
    text +=
        fmt::format("{}{} {}", i == 0 ? "" : ", ", record_.regions()[i], cli::ShowRate(rates[i]));
  }
  NoteEvent("clients", "request " + text, label);
  load_->SetRates(rates);
}

void QuotaDemo::Assert(const char* actor, const Assertion& assertion, const std::string& suffix) {
  if (!stop_.stop_requested()) {
    report_.Check(assertion.holds, actor, assertion.text + suffix);
  }
}

void QuotaDemo::AssertLeases(const Rates& rates, Duration since) {
  WaitUntil(kStepTimeout, [&] { return FindTimeWhenLeased(record_, rates, since).has_value(); });
  Assert("agents", CheckLeasesFollowDemand(record_, rates, since));
}

void QuotaDemo::AssertLimitIsUsed(const QuotaSize& limit) {
  Observe(kObservation);
  const auto used = [&] {
    return CheckLimitIsUsed(record_, limit.rate, Now() - kObservation, Now());
  };
  WaitUntil(kStepTimeout, [&] { return used().holds; });
  Assert("agents", used());
  Assert("bound", CheckBoundHolds(record_));
}

bool QuotaDemo::WaitUntil(Duration timeout, const std::function<bool()>& condition) {
  const auto collect_and_check = [&] {
    record_.AddResponses(load_->TakeResponses());
    return condition();
  };
  return PollUntil(collect_and_check, timeout, kPollInterval, stop_);
}

Status QuotaDemo::StartAgents() {
  const auto ports = bench::FreePorts(static_cast<int>(record_.regions().size()));
  const auto through_proxy = proxy_.AddRoute(server_.address());
  if (!ports.ok() || !through_proxy.ok()) {
    return ports.ok() ? through_proxy.error() : ports.error();
  }
  for (std::size_t i = 0; i < ports->size(); ++i) {
    const std::string& region = record_.regions()[i];
    const Result<Process*> agent =
        fixture_.Start({.name = "agent-" + region,
                        .command = {cli::ProgramPath(), "agent", "--region", region, "--endpoints",
                                    i == kCutOffRegion ? *through_proxy : server_.address(),
                                    "--http", LoopbackAddress((*ports)[i])},
                        .port = (*ports)[i]});
    if (!agent.ok()) {
      return agent.error();
    }
  }
  load_ = std::make_unique<QuotaLoad>(*ports, kPool, report_.begin());
  return {};
}

Status QuotaDemo::RunQuotaCommand(const std::string& arguments) {
  report_.Note("you", "holdfast quota " + arguments);
  std::vector<std::string> command = {cli::ProgramPath(), "quota"};
  std::istringstream words(arguments);
  for (std::string word; words >> word;) {
    command.push_back(word);
  }
  command.insert(command.end(), {"--endpoints", server_.address()});
  return fixture_.RunCommand("quota", std::move(command));
}

Status QuotaDemo::Run() {
  report_.Scene("Three regions share one limit");
  if (const Status started = StartAgents(); !started.ok()) {
    return started;
  }
  report_.Note("server",
               fmt::format("listens on {}, and each region has an agent", server_.address()));
  const Status created =
      RunQuotaCommand(fmt::format("create {} --rate {} --burst {} --regions {} --lease {}", kPool,
                                  cli::ShowRate(kPoolSize.rate), cli::ShowTokens(kPoolSize.burst),
                                  fmt::join(record_.regions(), ","), cli::ShowDuration(kLease)));
  if (!created.ok()) {
    return created;
  }
  if (ShareTheLimit() && FollowTheDemand() && CutARegionOff() && KillTheServer()) {
    return LowerTheLimit();
  }
  return {};
}

bool QuotaDemo::ShareTheLimit() {
  Duration since = Now();
  SetDemand(PerSecond({100, 100, 100}), "low demand");
  AssertLeases(PerSecond({100, 100, 100}), since);
  Observe(kObservation / 2);
  since = Now();
  SetDemand(PerSecond({1200, 1200, 1200}), "high demand");
  AssertLeases(PerSecond({667, 667, 667}), since);
  AssertLimitIsUsed(kPoolSize);
  return !stop_.stop_requested();
}

bool QuotaDemo::FollowTheDemand() {
  report_.Scene("The demand moves from a to b, and the quota follows it");
  Duration since = Now();
  SetDemand(PerSecond({1600, 400, 400}), "peak in a");
  AssertLeases(PerSecond({1200, 400, 400}), since);
  Observe(kObservation / 2);
  since = Now();
  SetDemand(PerSecond({400, 1600, 400}), "peak in b");
  AssertLeases(PerSecond({400, 1200, 400}), since);
  AssertLimitIsUsed(kPoolSize);
  return !stop_.stop_requested();
}

bool QuotaDemo::CutARegionOff() {
  const std::string& region = record_.regions()[kCutOffRegion];
  report_.Scene("Region " + region + " is cut off from the server");
  proxy_.SetLinkState(LinkState::kDown);
  const Duration cut = Now();
  NoteEvent("network", region + " can no longer reach the server", region + " is cut off");
  // A refusal before the lease has ended may only mean that the bucket is empty for a moment.
  Observe(kLease);
  const auto stops = [&] { return CheckStopsAtLeaseEnd(record_, kCutOffRegion, cut, kLease); };
  WaitUntil(kStepTimeout, [&] { return stops().holds; });
  Assert(region.c_str(), stops());
  record_.AddEvent(FindLastAdmission(record_, kCutOffRegion), "lease expired");
  // The region's share is free again, and goes to the other regions.
  AssertLeases(PerSecond({400, 1600, 0}), cut);
  Observe(kObservation / 2);
  Assert("bound", CheckBoundHolds(record_));
  proxy_.SetLinkState(LinkState::kUp);
  const Duration healed = Now();
  NoteEvent("network", region + " can reach the server again", region + " is back");
  AssertLeases(PerSecond({400, 1200, 400}), healed);
  Observe(kObservation);
  return !stop_.stop_requested();
}

bool QuotaDemo::KillTheServer() {
  report_.Scene("The server is killed with kill -9 and restarted");
  const Duration killed = Now();
  const Rates usual = MeasureAdmittedRates(record_, killed - kObservation, killed);
  server_.Kill();
  NoteEvent("server", "is killed", "server killed");
  Observe(kServerDowntime);
  const Status restarted = server_.Restart();
  const Duration back = Now();
  record_.AddEvent(back, "server restarted");
  Assert("server", {restarted.ok(),
                    restarted.ok() ? fmt::format("has restarted from its journal after {:.1f}s",
                                                 ToSeconds(back - killed))
                                   : restarted.error().message});
  Observe(Duration::zero());
  // A lease is renewed after a third of its time, so only two thirds are sure to be left.
  const Duration promised_until = std::min(back, killed + kLease * 2 / 3);
  Assert("agents", CheckKeepsAdmitting(record_, usual, killed, promised_until),
         " while the server is down");
  // After this wait, the leases from before the kill have ended.
  Observe(std::max(killed + kLease - back, Duration::zero()) + kObservation);
  const auto keeps_admitting = [&] {
    return CheckKeepsAdmitting(record_, usual, Now() - kObservation, Now());
  };
  WaitUntil(kStepTimeout, [&] { return keeps_admitting().holds; });
  Assert("agents", keeps_admitting(), ", now on new leases");
  Assert("bound", CheckBoundHolds(record_));
  return restarted.ok() && !stop_.stop_requested();
}

Status QuotaDemo::LowerTheLimit() {
  report_.Scene("The limit is halved under load");
  cli::Connection connection;
  connection.endpoints = {server_.address()};
  const auto client = cli::Connect(connection);
  if (!client.ok()) {
    return client.error();
  }
  const Duration since = Now();
  record_.AddEvent(since, "limit halved");
  const Status set = RunQuotaCommand(fmt::format("set {} --rate {} --burst {}", kPool,
                                                 cli::ShowRate(kSmallerLimit.rate),
                                                 cli::ShowTokens(kSmallerLimit.burst)));
  if (!set.ok()) {
    return set;
  }
  const client::PoolSize wanted{kSmallerLimit.rate, kSmallerLimit.burst};
  const bool in_force = WaitUntil(kStepTimeout, [&] {
    const auto pool = (*client)->DescribePool(kPool);
    return pool.ok() && pool->in_force == wanted;
  });
  const Duration now = Now();
  if (in_force) {
    record_.AddLimit(now, kSmallerLimit);
  }
  Assert("server",
         {in_force,
          fmt::format("enforces the new limit after {:.1f}s: the leases add up to no more than it",
                      ToSeconds(now - since))});
  AssertLimitIsUsed(kSmallerLimit);
  return {};
}

}  // namespace

int RunQuotaDemo(const cli::Invocation& invocation, const OutputFiles& files) {
  QuotaRecord record({"a", "b", "c"}, kPoolSize);
  const auto run = [&](DemoReport& report, const std::stop_token& stop) -> Status {
    HF_ASSIGN_OR_RETURN(const auto fixture, Fixture::Create());
    HF_ASSIGN_OR_RETURN(const auto server, StartHoldfastServer(*fixture));
    return QuotaDemo(*fixture, *server, report, record, stop).Run();
  };
  const auto draw = [&](bool passed) {
    QuotaCurves curves = record.ToCurves(kSampleStep);
    curves.title = passed && record.CheckBound().holds()
                       ? "Three regions share a quota: all assertions hold"
                       : "Three regions share a quota: an assertion does NOT hold";
    return ToPlot(curves);
  };
  return RunDemo(
      invocation, files,
      {.run = run, .measurements = [&] { return record.ToObject(kSampleStep); }, .plot = draw});
}

}  // namespace holdfast::demo
