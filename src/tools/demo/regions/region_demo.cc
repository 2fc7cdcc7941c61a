#include "tools/demo/regions/region_demo.h"

#include <algorithm>
#include <functional>
#include <memory>
#include <string>
#include <thread>

#include <fmt/format.h>

#include "common/base/errors.h"
#include "tools/demo/demo_runner.h"
#include "tools/demo/regions/region_clients.h"

namespace holdfast::cli {
namespace {

constexpr int kFrankfurt = 0;
constexpr int kVirginia = 1;
constexpr std::size_t kEu = 0;
constexpr std::size_t kUs = 1;
// Far more than any of it needs on a machine that has nothing else to do.
constexpr Duration kPatienceOfScene = Seconds(60);
constexpr Duration kSceneWatched = Seconds(3);
constexpr Duration kCableBroken = Seconds(10);

class RegionDemo {
 public:
  RegionDemo(RegionStage& stage, ExchangeRecord& record, DemoReport& report, std::stop_token stop)
      : stage_(stage), record_(record), report_(report), stop_(std::move(stop)) {}

  Status Run() {
    if (Status opened = Open(); !opened.ok()) {
      return opened;
    }
    for (const auto scene : {&RegionDemo::LockNearAndFar, &RegionDemo::BreakTheCable,
                             &RegionDemo::GoDark, &RegionDemo::ComeBack, &RegionDemo::MoveBack}) {
      if (!stop_.stop_requested()) {
        (this->*scene)();
      }
    }
    const ExchangeHistory history = record_.History();
    Assert(history.TradesOfTwoLeaders() == 0, "engine",
           fmt::format("of {} accepted trades, {} came from a second leader of their asset",
                       history.Count(true), history.TradesOfTwoLeaders()));
    return {};
  }

 private:
  Duration Now() const { return std::chrono::steady_clock::now() - report_.begin(); }
  client::Client& In(int region) { return *operators_[static_cast<std::size_t>(region)]; }

  bool WaitUntil(const std::function<bool()>& condition, Duration limit = kPatienceOfScene) {
    for (const Duration end = Now() + limit; Now() < end && !stop_.stop_requested();
         std::this_thread::sleep_for(Millis(100))) {
      if (condition()) {
        return true;
      }
    }
    return false;
  }
  void Watch(Duration time) {
    WaitUntil([] { return false; }, time);
  }
  void Assert(bool holds, const char* actor, const std::string& text) {
    if (!stop_.stop_requested()) {
      report_.Check(holds, actor, text);
    }
  }
  Duration Happens(const char* actor, const std::string& text, const std::string& mark) {
    report_.Note(actor, text);
    record_.Mark(Now(), mark);
    return Now();
  }

  Status Open() {
    report_.Scene("Two regions and a witness, 150 ms apart");
    for (const int region : {kFrankfurt, kVirginia}) {
      auto made = ClientIn(stage_, region, Seconds(5));
      if (!made.ok()) {
        return made.error();
      }
      operators_.push_back(std::move(*made));
    }
    client::Policy fenced;
    fenced.protection = client::Guarantee::kFenced;
    const auto knows_all = [&](int region) {
      const auto status = In(region).DescribeRegions();
      return status.ok() && status->regions.size() == kDemoRegions.size() &&
             status->domains.size() == kDemoDomains.size();
    };
    if (!WaitUntil([&] { return In(kFrankfurt).CreateNamespace("eu.equities", fenced).ok(); }) ||
        !WaitUntil([&] { return In(kVirginia).CreateNamespace("us.equities", fenced).ok(); }) ||
        !WaitUntil([&] { return knows_all(kFrankfurt) && knows_all(kVirginia); })) {
      return UnavailableError("the regions do not come up" + stage_.Logged());
    }
    report_.Note("frankfurt", "holdfast namespace create eu.equities --protection fenced");
    report_.Note("virginia", "holdfast namespace create us.equities --protection fenced");
    return traders_.Start();
  }

  // Waits until each asset has had a trade since then, and says whose the last one was.
  void AssertLeaders(Duration since) {
    std::string leaders;
    const bool all = WaitUntil([&] {
      const ExchangeHistory history = record_.History();
      leaders.clear();
      for (std::size_t asset = 0; asset < kAssets.size(); ++asset) {
        const Trade* last = history.Leader(asset, since);
        if (last == nullptr) {
          return false;
        }
        leaders += fmt::format("{}{} {} (token {})", asset == 0 ? "" : ", ", kAssets[asset].name,
                               kDemoRegions[static_cast<std::size_t>(last->region)], last->token);
      }
      return true;
    });
    Assert(all, "engine", "every asset has one leader: " + leaders);
  }

  std::optional<Duration> WaitUntilServed(std::size_t domain, int by, Duration since) {
    WaitUntil([&] { return record_.History().FirstServed(domain, by, since).has_value(); });
    const std::optional<Duration> at = record_.History().FirstServed(domain, by, since);
    return at.has_value() ? std::optional(*at - since) : std::nullopt;
  }

  void LockNearAndFar() {
    const Duration begun = Now();
    Watch(kSceneWatched);
    AssertLeaders(Now());
    WaitUntil([&] { return record_.History().MedianLatency(kVirginia, kEu, begun).has_value(); });
    const ExchangeHistory history = record_.History();
    const Duration near = history.MedianLatency(kFrankfurt, kEu, begun).value_or(Duration{});
    const Duration far = history.MedianLatency(kVirginia, kEu, begun).value_or(Duration{});
    Assert(
        near > Duration{} && near < RegionStage::kRoundTrip && far >= RegionStage::kRoundTrip,
        "clients",
        fmt::format("a lock in eu.equities takes {:.1f} ms from frankfurt, {:.1f} ms from virginia",
                    std::chrono::duration<double, std::milli>(near).count(),
                    std::chrono::duration<double, std::milli>(far).count()));
  }

  void BreakTheCable() {
    report_.Scene("The cable between the regions breaks");
    stage_.SetCut(kFrankfurt, kVirginia, true);
    Happens("network", "nothing passes between frankfurt and virginia; both reach the witness",
            "cable breaks");
    Watch(kCableBroken);
    AssertLeaders(Now());
    stage_.SetCut(kFrankfurt, kVirginia, false);
    Happens("network", "the cable is mended", "mended");
    // On a machine that is too busy, a region may have been taken for lost meanwhile.
    Move("eu", kFrankfurt);
    Move("us", kVirginia);
    Watch(kSceneWatched);
    AssertLeaders(Now());
  }

  void GoDark() {
    report_.Scene("Frankfurt goes dark");
    traders_.SetDark(kFrankfurt, true);
    stage_.SetDark(kFrankfurt, true);
    const Duration dark =
        Happens("frankfurt", "its nodes, its voters and its traders stand still", "frankfurt dark");
    const std::optional<Duration> after = WaitUntilServed(kEu, kVirginia, dark);
    Assert(
        after.has_value(), "virginia",
        "has passed both gates, and serves eu after " + ShowDuration(after.value_or(Now() - dark)));
    AssertLeaders(Now());
    Watch(kSceneWatched);
  }

  void ComeBack() {
    report_.Scene("Frankfurt comes back, and its old leaders go on sending");
    stage_.SetDark(kFrankfurt, false);
    traders_.SetDark(kFrankfurt, false);
    const Duration back = Happens("frankfurt", "goes on where it was", "frankfurt back");
    Watch(kSceneWatched);
    const ExchangeHistory history = record_.History();
    const auto late =
        std::count_if(history.trades.begin(), history.trades.end(), [&](const Trade& one) {
          return one.at >= back && one.region == kFrankfurt && one.accepted;
        });
    Assert(late == 0, "engine",
           fmt::format("has refused {} trades with old tokens, and accepted {}",
                       history.Count(false, back), late));
    const bool passed_on = WaitUntil(
        [&] { return record_.History().MedianLatency(kFrankfurt, kEu, back).has_value(); });
    Assert(passed_on && !record_.History().FirstServed(kEu, kFrankfurt, back).has_value(),
           "frankfurt", "grants nothing in eu any more, and passes requests on to virginia");
  }

  bool Move(const char* domain, int to) {
    const client::SteerRequest request{.verb = client::SteerVerb::kMove,
                                       .domain = domain,
                                       .region = kDemoRegions[static_cast<std::size_t>(to)]};
    return WaitUntil([&] {
      const auto result = In(kVirginia).SteerRegions(request);
      return result.ok() && result->outcome == client::SteerOutcome::kDone;
    });
  }

  void MoveBack() {
    report_.Scene("The domain goes home, by plan");
    const Duration asked = Happens("operator", "holdfast region move eu --to frankfurt", "move");
    const bool moved = Move("eu", kFrankfurt);
    const std::optional<Duration> after = WaitUntilServed(kEu, kFrankfurt, asked);
    Assert(moved && after.has_value(), "frankfurt",
           "serves eu again after " + ShowDuration(after.value_or(Now() - asked)));
    Watch(kSceneWatched);
    AssertLeaders(Now());
    Assert(WaitUntilServed(kUs, kVirginia, Now()).has_value(), "virginia", "serves us");
  }

  RegionStage& stage_;
  ExchangeRecord& record_;
  DemoReport& report_;
  const std::stop_token stop_;
  std::vector<std::unique_ptr<client::Client>> operators_;
  Traders traders_{stage_, record_, report_.begin()};
};

}  // namespace

int RunRegionDemo(const Invocation& invocation, const DemoFiles& files) {
  ExchangeHistory history;  // up to the end of the last scene: the traders end one by one
  const auto show = [&](DemoReport& report, const std::stop_token& stop) -> Status {
    auto stage = RegionStage::Start();
    if (!stage.ok()) {
      return stage.error();
    }
    report.SetActorWidth(std::string_view("frankfurt").size());
    ExchangeRecord record;
    RegionDemo demo(**stage, record, report, stop);
    Status shown = demo.Run();
    history = record.History();
    return shown;
  };
  const auto picture = [&](const DemoReport& report) {
    return ToPlot(history, report.failed() == 0
                               ? "Two regions, one leader for each asset: all assertions hold"
                               : "Two regions: an assertion does NOT hold");
  };
  return RunDemoWithFiles(
      invocation, files,
      {.show = show, .measured = [&] { return history.ToObject(); }, .picture = picture});
}

}  // namespace holdfast::cli
