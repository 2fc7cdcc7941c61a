// Regions a and b, or a, b and c, in virtual time: a has the domain eu, b has us.
#pragma once

#include <algorithm>
#include <memory>
#include <optional>
#include <string>
#include <utility>

#include <gtest/gtest.h>

#include "common/base/log.h"
#include "tools/sim/region_client.h"

namespace holdfast::sim {

class RegionsTest : public testing::Test {
 protected:
  static constexpr int kA = 0;
  static constexpr int kB = 1;
  static constexpr int kC = 2;
  static constexpr Duration kV = Seconds(6);
  static constexpr Duration kTtl = Seconds(30);
  static constexpr Duration kForEver = Seconds(10'000);
  using SteerVerb = core::SteerVerb;
  using SteerResult = core::SteerResult;
  using NamespaceResult = core::NamespaceResult;

  void SetUp() override { log::SetLevel(log::Level::kNone); }
  void TearDown() override { EXPECT_EQ(globe_->site().violation(), ""); }

  void Begin(int regions = 2) {
    globe_ = globe_ != nullptr ? std::move(globe_) : std::make_unique<Globe>(1, regions, 2);
    globe_->Start(kA);
    globe_->Start(kB);
    RunFor(Seconds(5));
    ASSERT_EQ(Create(kA, "eu.fenced"), NamespaceResult::kOk);
    ASSERT_EQ(Create(kB, "us.fenced"), NamespaceResult::kOk);
    RunFor(Seconds(5));
  }
  void BeginWithThree() {
    Begin(3);
    globe_->Start(kC);
    RunFor(Seconds(10));
  }

  Globe& globe() { return *globe_; }
  BootTime Now() { return globe_->now(); }
  void RunFor(Duration duration) { globe_->site().RunFor(duration); }
  // How long it takes until the region serves the domain (-1: until nobody does); at most `limit`.
  Duration UntilHome(const std::string& domain, int region, Duration limit = Seconds(200)) {
    const BootTime begun = Now();
    globe_->site().RunUntil([&] { return globe_->HomeOf(domain) == region; }, limit);
    return Now() - begun;
  }
  void CutFromTier(int region, Duration duration) {
    globe_->Cut(region, Globe::kTier, duration);
    globe_->Cut(Globe::kTier, region, duration);
  }

  template <typename Kind>
  std::optional<Kind> Do(int region, core::Command command) {
    engine::Reply reply = globe_->Await(region, std::move(command));
    Kind* outcome = region::OutcomeIn<Kind>(reply);
    return outcome == nullptr ? std::nullopt : std::optional<Kind>(std::move(*outcome));
  }
  // kInternal if it is answered.
  Error ErrorOf(int region, EngineRequest request) {
    const engine::Reply reply = globe_->Await(region, std::move(request));
    const auto* error = std::get_if<Error>(&reply.answer);
    return error == nullptr ? Error{} : *error;
  }
  core::Command Lock(const std::string& name_space, const std::string& resource = {},
                     Duration wait = {}) {
    const std::string id = "r" + std::to_string(++requests_);
    return AcquireIn(name_space, resource.empty() ? id : resource, id, wait);
  }
  // 0 if it is not granted.
  core::Token TokenOf(int region, const std::string& name_space, const std::string& resource = {}) {
    return Do<core::Granted>(region, Lock(name_space, resource)).value_or(core::Granted{}).token;
  }
  std::optional<NamespaceResult> Change(int region, core::Command command) {
    const auto changed = Do<core::NamespaceChanged>(region, std::move(command));
    return changed.has_value() ? std::optional(changed->result) : std::nullopt;
  }
  // Fenced if its name says so.
  std::optional<NamespaceResult> Create(int region, const std::string& name) {
    return Change(region,
                  NamespaceOf(core::NamespaceVerb::kCreate, name, name.ends_with("fenced"), kTtl));
  }
  // Asks again while it is pending, as the command line does.
  core::Steered Steer(int region, const core::Command& command) {
    core::Steered steered;
    for (const BootTime end = Now() + Seconds(100); Now() < end; RunFor(Millis(100))) {
      steered = Do<core::Steered>(region, command).value_or(core::Steered{SteerResult::kPending});
      if (steered.result != SteerResult::kPending) {
        break;
      }
    }
    return steered;
  }
  core::RegionsView View(int region) {
    engine::Reply reply = globe_->Await(region, core::Query(core::DescribeRegions{}));
    const core::RegionsView* view = region::RegionsIn(reply);
    return view == nullptr ? core::RegionsView{} : *view;
  }
  bool HasAlarm(int region, const std::string& words) {
    const std::vector<std::string> alarms = View(region).steward.alarms;
    return std::any_of(alarms.begin(), alarms.end(), [&](const std::string& alarm) {
      return alarm.find(words) != std::string::npos;
    });
  }

  std::unique_ptr<Globe> globe_;
  int requests_ = 0;
};

}  // namespace holdfast::sim
