// Tests the counts and the last refusal that DecisionCounter keeps.
#include "client/library/decision_counter.h"

#include <gtest/gtest.h>

namespace holdfast::client {
namespace {

using bucket::Decision;
using bucket::Verdict;

TEST(DecisionCounter, CountsByVerdictAndKeepsTheLastRefusal) {
  DecisionCounter decisions;
  decisions.Count(1000, Decision{.admitted = true, .verdict = Verdict::kPaid});
  EXPECT_FALSE(decisions.last_refusal().has_value());
  decisions.Count(2000, Decision{.admitted = true, .verdict = Verdict::kPaidByReserve});
  decisions.Count(1000, Decision{.verdict = Verdict::kNoLease});
  decisions.Count(3000,
                  Decision{.verdict = Verdict::kEmpty, .left = 5, .at = BootTime(Seconds(9))});

  const DecisionCounter::Counts counts = decisions.counts();
  EXPECT_EQ(counts.requests[static_cast<std::size_t>(Verdict::kPaid)], 1U);
  EXPECT_EQ(counts.requests[static_cast<std::size_t>(Verdict::kNoLease)], 1U);
  EXPECT_EQ(counts.reserve, 2000U);
  EXPECT_EQ(counts.let_through, 0U);
  const auto refusal = decisions.last_refusal();
  ASSERT_TRUE(refusal.has_value());
  EXPECT_EQ(refusal->verdict, Verdict::kEmpty);
  EXPECT_EQ(refusal->cost, 3000U);
  EXPECT_EQ(refusal->balance, 5U);
  EXPECT_EQ(refusal->at, BootTime(Seconds(9)));
}

TEST(DecisionCounter, CountsRequestsThatShadowModeAdmits) {
  DecisionCounter decisions;
  decisions.Count(1000, Decision{.admitted = true, .verdict = Verdict::kEmpty});
  EXPECT_EQ(decisions.counts().let_through, 1U);
  EXPECT_TRUE(decisions.last_refusal().has_value());
}

}  // namespace
}  // namespace holdfast::client
