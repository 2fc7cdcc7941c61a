#include "service/front/response_budget.h"

#include <array>

#include <gtest/gtest.h>

namespace holdfast::front {
namespace {

class ResponseBudgetTest : public testing::Test {
 protected:
  using Owners = std::vector<ResponseBudget::Owner>;
  static constexpr std::size_t kHalfShare = ResponseBudget::kCallerBytes / 2;

  ResponseBudget::Owner Id(std::size_t number) { return &ids_.at(number); }
  void Reserve(std::size_t number, const std::string& caller, std::size_t bytes = kHalfShare) {
    budget().Reserve(Id(number), caller, bytes, now_);
  }
  void Charge(std::size_t number, std::size_t bytes) { budget().Charge(Id(number), bytes, now_); }
  ResponseBudget::Decisions Advance(Duration time = {}) { return budget().Advance(now_ += time); }
  ResponseBudget& budget() { return budget_; }

 private:
  ResponseBudget budget_;
  std::array<char, 8> ids_{};
  BootTime now_{};
};

TEST_F(ResponseBudgetTest, ACallerAtItsLimitDelaysOnlyItself) {
  for (std::size_t number = 0; number < 3; ++number) {
    Reserve(number, "ann");
  }
  EXPECT_EQ(Advance().admitted, (Owners{Id(0), Id(1)}));
  EXPECT_FALSE(budget().can_admit());
  Reserve(3, "bob");
  EXPECT_EQ(Advance().admitted, Owners{Id(3)});
  budget().Release(Id(0));
  EXPECT_TRUE(budget().can_admit());
  EXPECT_EQ(Advance().admitted, Owners{Id(2)});
}

TEST_F(ResponseBudgetTest, ACallerWithoutAResponseGetsTheNextRoom) {
  for (std::size_t number = 0; number < 6; ++number) {
    Reserve(number, number % 2 == 0 ? "ann" : "bob");
  }
  EXPECT_EQ(Advance().admitted.size(), 4U);
  EXPECT_EQ(budget().used_bytes(), ResponseBudget::kTotalBytes);
  Reserve(6, "eve");
  EXPECT_EQ(Advance().admitted, Owners{});
  budget().Release(Id(0));
  EXPECT_EQ(Advance().admitted, Owners{Id(6)});
}

TEST_F(ResponseBudgetTest, TheRealSizeReplacesTheReservation) {
  Reserve(0, "ann", ResponseBudget::kCallerBytes);
  Reserve(1, "ann");
  EXPECT_EQ(Advance().admitted, Owners{Id(0)});
  Charge(0, 100);
  EXPECT_EQ(Advance().admitted, Owners{Id(1)});
  EXPECT_EQ(budget().used_bytes(), kHalfShare + 100);
  budget().Release(Id(0));
  budget().Release(Id(1));
  EXPECT_EQ(budget().used_bytes(), 0U);
}

TEST_F(ResponseBudgetTest, TheNextPageKeepsItsRoomButTheNextResponseQueues) {
  Reserve(0, "ann", ResponseBudget::kCallerBytes);
  Reserve(1, "ann");
  EXPECT_EQ(Advance().admitted, Owners{Id(0)});
  Reserve(0, "ann", ResponseBudget::kCallerBytes);
  EXPECT_EQ(Advance().admitted, Owners{Id(0)});
  Charge(0, 100);
  Reserve(0, "ann", ResponseBudget::kCallerBytes);
  EXPECT_EQ(Advance().admitted, Owners{Id(1)});
}

TEST_F(ResponseBudgetTest, ReportsStalledReadersAndRefusesLateRequests) {
  Reserve(0, "ann");
  Advance();
  Charge(0, ResponseBudget::kCallerBytes);
  EXPECT_EQ(Advance(ResponseBudget::kReadMax).stalled, Owners{}) << "nobody waits for its room";
  Reserve(1, "ann");
  EXPECT_EQ(Advance().stalled, Owners{Id(0)});
  EXPECT_EQ(Advance(ResponseBudget::kWaitMax - Seconds(1)).refused, Owners{});
  EXPECT_EQ(Advance(Seconds(1)).refused, Owners{Id(1)});
  EXPECT_FALSE(budget().has_waiting());
}

TEST_F(ResponseBudgetTest, AReleasedRequestLeavesTheQueue) {
  Reserve(0, "ann");
  budget().Release(Id(0));
  Charge(0, 100);
  EXPECT_EQ(Advance().admitted, Owners{});
  EXPECT_EQ(budget().used_bytes(), 0U);
}

}  // namespace
}  // namespace holdfast::front
