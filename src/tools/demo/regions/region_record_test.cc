#include "tools/demo/regions/region_record.h"

#include <gtest/gtest.h>

namespace holdfast::cli {
namespace {

TEST(ExchangeRecord, AnOlderTokenIsRefusedForItsAssetOnly) {
  ExchangeRecord record;
  record.Submit({Seconds(1), 0, 0, 41, "a"});
  record.Submit({Seconds(2), 0, 1, 42, "b"});
  record.Submit({Seconds(3), 0, 0, 41, "a"});
  record.Submit({Seconds(4), 1, 0, 7, "c"});
  const ExchangeHistory history = record.History();
  EXPECT_EQ(history.Count(true), 3U);
  EXPECT_EQ(history.Count(false), 1U);
  EXPECT_EQ(history.TradesOfTwoLeaders(), 0U);
  EXPECT_EQ(history.Leader(0, {})->token, 42U);
  EXPECT_EQ(history.Leader(0, Seconds(3)), nullptr);
}

TEST(ExchangeRecord, TwoRegionsThatGiveTheSameTokenAreCounted) {
  ExchangeRecord record;
  for (const char* lease : {"a", "b", "a", "b", "a"}) {
    record.Submit({Seconds(1), 0, 0, 42, lease});
  }
  EXPECT_EQ(record.History().TradesOfTwoLeaders(), 2U);
}

}  // namespace
}  // namespace holdfast::cli
