// The fixture for tests of whole regions in virtual time. It runs the regions a and b, and
// optionally c. Region a owns the domain eu, and b owns us.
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
  static constexpr Duration kValidity = Seconds(6);
  static constexpr Duration kTtl = Seconds(30);
  static constexpr Duration kForEver = Seconds(10'000);
  using SteerVerb = core::SteerVerb;
  using SteerResult = core::SteerResult;
  using NamespaceResult = core::NamespaceResult;

  void SetUp() override { log::SetLevel(log::Level::kNone); }
  void TearDown() override { EXPECT_EQ(sim_->site().violation(), ""); }

  void StartRegions(int regions = 2) {
    sim_ = sim_ != nullptr ? std::move(sim_) : std::make_unique<MultiRegionSim>(1, regions, 2);
    sim_->Start(kA);
    sim_->Start(kB);
    RunFor(Seconds(5));
    ASSERT_EQ(Create(kA, "eu.fenced"), NamespaceResult::kOk);
    ASSERT_EQ(Create(kB, "us.fenced"), NamespaceResult::kOk);
    RunFor(Seconds(5));
  }
  void StartThreeRegions() {
    StartRegions(3);
    sim_->Start(kC);
    RunFor(Seconds(10));
  }

  MultiRegionSim& sim() { return *sim_; }
  BootTime Now() { return sim_->now(); }
  void RunFor(Duration duration) { sim_->site().RunFor(duration); }
  // Runs until the region serves the domain, or for `limit`, and returns how long that took. With
  // -1 as the region it runs until no region serves the domain.
  Duration TimeUntilServedBy(const std::string& domain, int region, Duration limit = Seconds(200)) {
    const BootTime started = Now();
    sim_->site().RunUntil([&] { return sim_->ServingRegion(domain) == region; }, limit);
    return Now() - started;
  }
  void CutFromTier(int region, Duration duration) {
    sim_->Cut(region, MultiRegionSim::kTier, duration);
    sim_->Cut(MultiRegionSim::kTier, region, duration);
  }

  // Sends a command, and returns its outcome if that is of this kind.
  template <typename Kind>
  std::optional<Kind> Do(int region, core::Command command) {
    engine::Reply reply = sim_->Call(region, std::move(command));
    Kind* outcome = region::OutcomeIn<Kind>(reply);
    return outcome == nullptr ? std::nullopt : std::optional<Kind>(std::move(*outcome));
  }
  // Returns the request's error, whose code is kInternal if the request has succeeded.
  Error ErrorOf(int region, EngineRequest request) {
    const engine::Reply reply = sim_->Call(region, std::move(request));
    const auto* error = std::get_if<Error>(&reply.answer);
    return error == nullptr ? Error{} : *error;
  }
  core::Command Lock(const std::string& name_space, const std::string& resource = {},
                     Duration wait = {}) {
    const std::string id = "r" + std::to_string(++requests_);
    return AcquireIn(name_space, resource.empty() ? id : resource, id, wait);
  }
  // Acquires a lock and returns its fencing token, or zero if it is not granted.
  core::Token TokenOf(int region, const std::string& name_space, const std::string& resource = {}) {
    return Do<core::Granted>(region, Lock(name_space, resource)).value_or(core::Granted{}).token;
  }
  std::optional<NamespaceResult> Change(int region, core::Command command) {
    const auto changed = Do<core::NamespaceChanged>(region, std::move(command));
    return changed.has_value() ? std::optional(changed->result) : std::nullopt;
  }
  // Creates a namespace, which is fenced if its name ends in "fenced".
  std::optional<NamespaceResult> Create(int region, const std::string& name) {
    return Change(region, NamespaceCommand(core::NamespaceVerb::kCreate, name,
                                           name.ends_with("fenced"), kTtl));
  }
  // Repeats the command while it is pending, as the command line does.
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
    engine::Reply reply = sim_->Call(region, core::Query(core::DescribeRegions{}));
    const core::RegionsView* view = region::RegionsIn(reply);
    return view == nullptr ? core::RegionsView{} : *view;
  }
  bool HasAlarm(int region, const std::string& words) {
    const std::vector<std::string> alarms = View(region).controller.alarms;
    return std::any_of(alarms.begin(), alarms.end(), [&](const std::string& alarm) {
      return alarm.find(words) != std::string::npos;
    });
  }

  std::unique_ptr<MultiRegionSim> sim_;
  int requests_ = 0;
};

}  // namespace holdfast::sim
