// A machine with central pools and its clocks, for tests.
#pragma once

#include <chrono>
#include <memory>
#include <string>
#include <utility>
#include <vector>

#include <gtest/gtest.h>

#include "service/core/central/central_quota.h"
#include "service/core/machine.h"

namespace holdfast::core {

inline LimitSpec BucketOf(std::uint64_t tokens, std::uint64_t period, std::uint64_t burst) {
  return {
      .tokens = tokens * kOneToken, .period = period, .burst = burst * kOneToken, .per_key = true};
}

inline LimitSpec WindowOf(std::uint64_t tokens, WindowKind window, std::uint64_t period = 0) {
  return {.tokens = tokens * kOneToken, .period = period, .window = window, .per_key = true};
}

inline WallTime MidnightOf(int year, unsigned month, unsigned day) {
  const std::chrono::year_month_day date{std::chrono::year(year), std::chrono::month(month),
                                         std::chrono::day(day)};
  return WallTime(std::chrono::sys_days(date).time_since_epoch());
}

class CentralQuotaTest : public testing::Test {
 protected:
  void ApplyBatch(std::vector<Command> commands, Duration passed) {
    wall_ += passed;
    machine_->Apply({++index_, 1, now_ += passed, wall_, std::move(commands)}, applied_);
  }
  Outcome Apply(CommandBody&& body) {
    ApplyBatch({{"tester", "default", std::move(body)}}, Duration{});
    EXPECT_EQ(machine_->FindInconsistency(), "");
    return std::move(applied_.outcomes[0]);
  }
  void Pass(Duration duration) {
    for (const Timestamp end = now_ + duration; now_ < end;) {
      ApplyBatch({}, std::min<Duration>(end - now_, Seconds(1)));
    }
  }

  CentralPoolSet Set(const LimitSpec& spec, const std::string& pool = "p") {
    EXPECT_TRUE(Check(spec).ok());
    return std::get<CentralPoolSet>(Apply(SetCentralPool{pool, spec}));
  }
  std::vector<TakeResult> TakeAll(std::vector<TakeLine> lines) {
    return std::get<TokensTaken>(Apply(TakeTokens{std::move(lines), wall_})).results;
  }
  TakeResult Take(std::uint64_t tokens = 1, const std::string& key = "k",
                  TakeAction action = TakeAction::kTake) {
    return TakeAll({{"p", key, tokens * kOneToken, action}}).front();
  }
  CentralPoolView Describe(const std::string& pool = "p", const std::string& key = "") const {
    return std::get<CentralPoolView>(
        machine_->Answer(DescribeCentralPool{"default", pool, key, wall_}, now_));
  }
  std::unique_ptr<Machine> Copy() const {
    std::string bytes;
    machine_->Save([&](std::string_view piece) { bytes += piece; });
    return Machine::Load(bytes).value();
  }

  std::unique_ptr<Machine> machine_ = std::make_unique<Machine>(CentralQuota::kFirstLevel);
  Applied applied_;
  std::uint64_t index_ = 0;
  Timestamp now_{};
  WallTime wall_ = MidnightOf(2028, 2, 10);
};

}  // namespace holdfast::core
