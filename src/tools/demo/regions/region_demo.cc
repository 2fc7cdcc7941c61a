#include "tools/demo/regions/region_demo.h"

#include <algorithm>
#include <functional>
#include <memory>
#include <string>

#include <fmt/format.h>

#include "common/base/errors.h"
#include "tools/demo/demo_runner.h"
#include "tools/demo/regions/region_clients.h"

namespace holdfast::demo {
namespace {

constexpr int kFrankfurt = 0;
constexpr int kVirginia = 1;
constexpr std::size_t kEu = 0;
constexpr std::size_t kUs = 1;
// On an idle machine, every step takes far less time than this.
constexpr Duration kStepTimeout = Seconds(60);
constexpr Duration kPollInterval = Millis(100);
constexpr Duration kObservation = Seconds(3);
constexpr Duration kPartitionTime = Seconds(10);

class RegionDemo {
 public:
  RegionDemo(RegionFixture& fixture, RegionRecord& record, DemoReport& report, std::stop_token stop)
      : fixture_(fixture), record_(record), report_(report), stop_(std::move(stop)) {}

  Status Run() {
    if (Status ready = SetUp(); !ready.ok()) {
      return ready;
    }
    for (const auto scene : {&RegionDemo::CompareLatencies, &RegionDemo::PartitionRegions,
                             &RegionDemo::FreezeFrankfurt, &RegionDemo::ResumeFrankfurt,
                             &RegionDemo::MoveDomainBack}) {
      if (!stop_.stop_requested()) {
        (this->*scene)();
      }
    }
    const RegionHistory history = record_.CopyHistory();
    Assert(history.CountTradesOfTwoLeaders() == 0, "engine",
           fmt::format("of {} accepted trades, {} came from a second leader of their asset",
                       history.CountTrades(true), history.CountTradesOfTwoLeaders()));
    return {};
  }

 private:
  Duration Now() const { return report_.Elapsed(); }
  client::Client& AdminIn(int region) { return *admins_[static_cast<std::size_t>(region)]; }

  bool WaitUntil(const std::function<bool()>& condition) {
    return !stop_.stop_requested() && PollUntil(condition, kStepTimeout, kPollInterval, stop_);
  }
  void Observe(Duration time) {
    PollUntil([] { return false; }, time, kPollInterval, stop_);
  }
  // Records the assertion, unless the demo was interrupted before it could become true.
  void Assert(bool holds, const char* actor, const std::string& text) {
    if (!stop_.stop_requested()) {
      report_.Check(holds, actor, text);
    }
  }
  // Adds `text` to the report and `label` to the plot, and returns the current time.
  Duration NoteEvent(const char* actor, const std::string& text, const std::string& label) {
    report_.Note(actor, text);
    record_.AddEvent(Now(), label);
    return Now();
  }

  Status SetUp() {
    report_.Scene("Two regions and a witness, 150 ms apart");
    for (const int region : {kFrankfurt, kVirginia}) {
      auto connected = ConnectToRegion(fixture_, region, Seconds(5));
      if (!connected.ok()) {
        return connected.error();
      }
      admins_.push_back(std::move(*connected));
    }
    client::Policy fenced;
    fenced.protection = client::Guarantee::kFenced;
    const auto knows_all = [&](int region) {
      const auto status = AdminIn(region).DescribeRegions();
      return status.ok() && status->regions.size() == kDemoRegions.size() &&
             status->domains.size() == kDemoDomains.size();
    };
    if (!WaitUntil(
            [&] { return AdminIn(kFrankfurt).CreateNamespace("eu.equities", fenced).ok(); }) ||
        !WaitUntil(
            [&] { return AdminIn(kVirginia).CreateNamespace("us.equities", fenced).ok(); }) ||
        !WaitUntil([&] { return knows_all(kFrankfurt) && knows_all(kVirginia); })) {
      return UnavailableError("the regions did not start" + fixture_.ReadLogTails());
    }
    report_.Note("frankfurt", "holdfast namespace create eu.equities --protection fenced");
    report_.Note("virginia", "holdfast namespace create us.equities --protection fenced");
    return clients_.Start();
  }

  // Waits until each asset has had an accepted trade since then, and reports who made the last one.
  void AssertLeaders(Duration since) {
    std::string leaders;
    const bool all = WaitUntil([&] {
      const RegionHistory history = record_.CopyHistory();
      leaders.clear();
      for (std::size_t asset = 0; asset < kAssets.size(); ++asset) {
        const Trade* last = history.FindLastAcceptedTrade(asset, since);
        if (last == nullptr) {
          return false;
        }
        leaders += fmt::format("{}{} {} (token {})", asset == 0 ? "" : ", ", kAssets[asset].name,
                               RegionName(last->region), last->token);
      }
      return true;
    });
    Assert(all, "engine", "every asset has one leader: " + leaders);
  }

  // Returns how long after `since` the region `by` began to serve the domain.
  std::optional<Duration> WaitUntilServed(std::size_t domain, int by, Duration since) {
    WaitUntil([&] { return record_.CopyHistory().FindFirstServed(domain, by, since).has_value(); });
    const std::optional<Duration> at = record_.CopyHistory().FindFirstServed(domain, by, since);
    return at.has_value() ? std::optional(*at - since) : std::nullopt;
  }

  void CompareLatencies() {
    const Duration begun = Now();
    Observe(kObservation);
    AssertLeaders(Now());
    WaitUntil(
        [&] { return record_.CopyHistory().MedianLatency(kVirginia, kEu, begun).has_value(); });
    const RegionHistory history = record_.CopyHistory();
    const Duration near = history.MedianLatency(kFrankfurt, kEu, begun).value_or(Duration{});
    const Duration far = history.MedianLatency(kVirginia, kEu, begun).value_or(Duration{});
    Assert(
        near > Duration{} && near < RegionFixture::kRoundTrip && far >= RegionFixture::kRoundTrip,
        "clients",
        fmt::format("a lock in eu.equities takes {:.1f} ms from frankfurt, {:.1f} ms from virginia",
                    std::chrono::duration<double, std::milli>(near).count(),
                    std::chrono::duration<double, std::milli>(far).count()));
  }

  void PartitionRegions() {
    report_.Scene("The link between the regions fails");
    fixture_.SetPartitioned(true);
    NoteEvent("network",
              "frankfurt and virginia cannot reach each other; both can reach the witness",
              "link fails");
    Observe(kPartitionTime);
    AssertLeaders(Now());
    fixture_.SetPartitioned(false);
    NoteEvent("network", "the link is repaired", "repaired");
    // On an overloaded machine, a region may have been considered down and lost its domain.
    MoveDomain("eu", kFrankfurt);
    MoveDomain("us", kVirginia);
    Observe(kObservation);
    AssertLeaders(Now());
  }

  void FreezeFrankfurt() {
    report_.Scene("Frankfurt stops responding");
    clients_.SetFrozen(kFrankfurt, true);
    fixture_.SetFrozen(kFrankfurt, true);
    const Duration frozen_at = NoteEvent(
        "frankfurt", "its nodes, its etcd members and its traders are frozen", "frankfurt down");
    const std::optional<Duration> after = WaitUntilServed(kEu, kVirginia, frozen_at);
    Assert(after.has_value(), "virginia",
           "has taken over, and serves eu after " +
               cli::ShowDuration(after.value_or(Now() - frozen_at)));
    AssertLeaders(Now());
    Observe(kObservation);
  }

  void ResumeFrankfurt() {
    report_.Scene("Frankfurt returns, and its old leaders keep sending trades");
    fixture_.SetFrozen(kFrankfurt, false);
    clients_.SetFrozen(kFrankfurt, false);
    const Duration back = NoteEvent("frankfurt", "resumes where it was frozen", "frankfurt back");
    Observe(kObservation);
    const RegionHistory history = record_.CopyHistory();
    const auto late =
        std::count_if(history.trades.begin(), history.trades.end(), [&](const Trade& one) {
          return one.at >= back && one.region == kFrankfurt && one.accepted;
        });
    Assert(late == 0, "engine",
           fmt::format("has rejected {} trades with old tokens, and accepted {}",
                       history.CountTrades(false, back), late));
    const bool forwards = WaitUntil(
        [&] { return record_.CopyHistory().MedianLatency(kFrankfurt, kEu, back).has_value(); });
    Assert(forwards && !record_.CopyHistory().FindFirstServed(kEu, kFrankfurt, back).has_value(),
           "frankfurt", "no longer grants locks in eu, and forwards requests to virginia");
  }

  bool MoveDomain(const char* domain, int to) {
    const client::SteerRequest request{
        .verb = client::SteerVerb::kMove, .domain = domain, .region = RegionName(to)};
    return WaitUntil([&] {
      const auto result = AdminIn(kVirginia).SteerRegions(request);
      return result.ok() && result->outcome == client::SteerOutcome::kDone;
    });
  }

  void MoveDomainBack() {
    report_.Scene("The operator moves the domain back");
    const Duration asked = NoteEvent("operator", "holdfast region move eu --to frankfurt", "move");
    const bool moved = MoveDomain("eu", kFrankfurt);
    const std::optional<Duration> after = WaitUntilServed(kEu, kFrankfurt, asked);
    Assert(moved && after.has_value(), "frankfurt",
           "serves eu again after " + cli::ShowDuration(after.value_or(Now() - asked)));
    Observe(kObservation);
    AssertLeaders(Now());
    Assert(WaitUntilServed(kUs, kVirginia, Now()).has_value(), "virginia", "serves us");
  }

  RegionFixture& fixture_;
  RegionRecord& record_;
  DemoReport& report_;
  const std::stop_token stop_;
  std::vector<std::unique_ptr<client::Client>> admins_;
  RegionClients clients_{fixture_, record_, report_.begin()};
};

}  // namespace

int RunRegionDemo(const cli::Invocation& invocation, const OutputFiles& files) {
  // The history is copied before the clients are stopped, because they do not all stop at once.
  RegionHistory history;
  const auto run = [&](DemoReport& report, const std::stop_token& stop) -> Status {
    auto fixture = RegionFixture::Start();
    if (!fixture.ok()) {
      return fixture.error();
    }
    report.SetActorWidth(std::string_view("frankfurt").size());
    RegionRecord record;
    RegionDemo scenes(**fixture, record, report, stop);
    Status status = scenes.Run();
    history = record.CopyHistory();
    return status;
  };
  const auto draw = [&](bool passed) {
    return ToPlot(history, passed ? "Two regions, one leader for each asset: all assertions hold"
                                  : "Two regions: an assertion does NOT hold");
  };
  return RunDemo(invocation, files,
                 {.run = run, .measurements = [&] { return history.ToObject(); }, .plot = draw});
}

}  // namespace holdfast::demo
