// Tests of the measurements and the plot of the quota demo.
#include "tools/demo/quota/quota_record.h"

#include <gmock/gmock.h>
#include <gtest/gtest.h>

namespace holdfast::demo {
namespace {

using testing::ElementsAre;
using testing::HasSubstr;
using testing::Not;

QuotaRecord MakeRecord() {
  QuotaRecord record({"a", "b<c"}, {.rate = 100'000, .burst = 50'000});
  record.AddResponses({{0, Millis(100), Millis(110), 10'000, true, 60'000},
                       {1, Millis(200), Millis(210), 10'000, false, 0},
                       {0, Millis(600), Millis(610), 20'000, true, 80'000},
                       {1, Millis(1600), Millis(1610), 10'000, true, 20'000},
                       {1, Millis(2000), Millis(2010), 10'000, true, 20'000}});
  record.AddLimit(Millis(1000), {.rate = 40'000, .burst = 20'000});
  record.AddEvent(Millis(1000), "less & less");
  return record;
}

TEST(QuotaRecord, MeasuresOfferedAndAdmittedRates) {
  const QuotaRecord record = MakeRecord();
  EXPECT_EQ(record.MeasureRates(0, Seconds(0), Seconds(1)).admitted, 30'000);
  EXPECT_EQ(record.MeasureRates(0, Millis(500), Seconds(1)).admitted, 40'000);
  EXPECT_EQ(record.MeasureRates(1, Seconds(0), Seconds(2)).offered, 10'000);
  EXPECT_EQ(record.MeasureRates(1, Seconds(0), Seconds(1)).admitted, 0);
}

TEST(QuotaRecord, CurvesHaveARateForEachStep) {
  const QuotaCurves curves = MakeRecord().ToCurves(Millis(500));
  EXPECT_THAT(curves.limit, ElementsAre(100'000, 100'000, 40'000, 40'000));
  EXPECT_THAT(curves.regions[0].admitted, ElementsAre(20'000, 40'000, 0, 0));
  EXPECT_THAT(curves.regions[0].leased, ElementsAre(60'000, 80'000, 80'000, 80'000));
  EXPECT_THAT(curves.regions[1].offered, ElementsAre(20'000, 0, 0, 20'000));
  EXPECT_THAT(curves.regions[1].leased, ElementsAre(0, 0, 0, 20'000));
}

TEST(QuotaRecord, ReportsTheBoundAndEachStep) {
  const std::string json = cli::ToJson(MakeRecord().ToObject(Millis(500)));
  EXPECT_THAT(json, HasSubstr(R"("bound":{"holds":true,)"));
  EXPECT_THAT(json, HasSubstr(R"({"since_ms":1000,"rate_milli":40000,"burst_milli":20000})"));
  EXPECT_THAT(json, HasSubstr(R"({"at_ms":500,"region":"a","offered_rate_milli":40000,)"));
}

TEST(QuotaPlot, HasAPanelForEachRegionAndShowsTheEvents) {
  QuotaCurves curves = MakeRecord().ToCurves(Millis(500));
  curves.title = "what was seen";
  const std::string svg = ToPlot(curves);
  for (const char* text :
       {"what was seen", "all regions", "region a", "region b&lt;c", "less &amp; less", "</svg>"}) {
    EXPECT_THAT(svg, HasSubstr(text));
  }
  EXPECT_THAT(svg, Not(HasSubstr("nan")));
  EXPECT_THAT(ToPlot({}), HasSubstr("</svg>"));
}

}  // namespace
}  // namespace holdfast::demo
