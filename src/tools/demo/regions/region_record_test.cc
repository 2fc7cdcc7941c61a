// Tests of the region demo's trading engine, its record and its plot.
#include "tools/demo/regions/region_record.h"

#include <gtest/gtest.h>

namespace holdfast::demo {
namespace {

TEST(RegionRecord, AnOlderTokenIsRefusedForItsAssetOnly) {
  RegionRecord record;
  record.SubmitTrade({Seconds(1), 0, 0, 41, "a"});
  record.SubmitTrade({Seconds(2), 0, 1, 42, "b"});
  record.SubmitTrade({Seconds(3), 0, 0, 41, "a"});
  record.SubmitTrade({Seconds(4), 1, 0, 7, "c"});
  const RegionHistory history = record.CopyHistory();
  EXPECT_EQ(history.CountTrades(true), 3U);
  EXPECT_EQ(history.CountTrades(false), 1U);
  EXPECT_EQ(history.CountTradesOfTwoLeaders(), 0U);
  EXPECT_EQ(history.FindLastAcceptedTrade(0, {})->token, 42U);
  EXPECT_EQ(history.FindLastAcceptedTrade(0, Seconds(3)), nullptr);
}

TEST(RegionRecord, TwoRegionsThatGiveTheSameTokenAreCounted) {
  RegionRecord record;
  for (const char* lease : {"a", "b", "a", "b", "a"}) {
    record.SubmitTrade({Seconds(1), 0, 0, 42, lease});
  }
  EXPECT_EQ(record.CopyHistory().CountTradesOfTwoLeaders(), 2U);
}

TEST(RegionPlot, ShowsEventsAndAssetsEvenWithoutProbes) {
  RegionRecord record;
  record.SubmitTrade({Seconds(1), 0, 0, 41, "a"});
  record.AddEvent(Seconds(1), "a < b");
  const std::string svg = ToPlot(record.CopyHistory(), "title");
  for (const char* text : {">title<", ">a &lt; b<", ">virginia<", ">sap<"}) {
    EXPECT_NE(svg.find(text), std::string::npos) << text;
  }
  EXPECT_EQ(svg.find("nan"), std::string::npos);
}

}  // namespace
}  // namespace holdfast::demo
