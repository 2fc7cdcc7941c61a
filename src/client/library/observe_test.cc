#include "client/library/observe.h"

#include <gtest/gtest.h>

#include "client/library/test_stage.h"

namespace holdfast::client {
namespace {

LeaderInfo Leader(std::uint64_t index, std::uint64_t token, const std::string& value = "v") {
  LeaderInfo info;
  info.vacant = false;
  info.index = index;
  info.fencing_token = token;
  info.value = value;
  return info;
}
LeaderInfo Vacant(std::uint64_t index) {
  LeaderInfo info;
  info.index = index;
  return info;
}

TEST(LeaderObserver, LetsThroughRisingTokensNewValuesAndVacancyOnce) {
  struct Step {
    LeaderInfo info;
    bool news;
  };
  const Step steps[] = {
      {Vacant(1), true},          {Vacant(2), false},
      {Leader(3, 10), true},      {Leader(3, 10), false},       // the same after a reconnect
      {Leader(4, 10, "w"), true},                               // proclaimed anew
      {Leader(2, 9), false},                                    // from an endpoint that lags behind
      {Vacant(5), true},          {Leader(4, 10, "w"), false},  // old
      {Leader(6, 10), false},                                   // a token never leads twice
      {Leader(7, 12), true},                                    // leaders may be skipped
      {Leader(8, 11), false},     {Leader(9, 13), true},
      {Leader(2, 1000), true},  // after a restore
      {Vacant(3), true},
  };
  LeaderObserver observer;
  for (std::size_t i = 0; i < std::size(steps); ++i) {
    EXPECT_EQ(observer.Accept(steps[i].info), steps[i].news) << "step " << i;
  }
}

WatchItem Event(std::uint64_t index) {
  WatchEvent event;
  event.index = index;
  return event;
}

TEST(WatchCursor, GoesOnInTheMiddleOfALogPosition) {
  WatchCursor cursor(0);
  EXPECT_EQ(cursor.after_index(), 0U);
  EXPECT_TRUE(cursor.Accept(WatchStarted{5}));
  EXPECT_EQ(cursor.after_index(), 5U);
  EXPECT_TRUE(cursor.Accept(Event(7)));
  EXPECT_TRUE(cursor.Accept(Event(8)));
  EXPECT_TRUE(cursor.Accept(Event(8)));
  // Position 8 had three events, and the stream broke after two of them.
  EXPECT_EQ(cursor.after_index(), 7U);
  cursor.Restart();
  EXPECT_FALSE(cursor.Accept(WatchStarted{7}));
  EXPECT_FALSE(cursor.Accept(Event(8)));
  EXPECT_FALSE(cursor.Accept(Event(8)));
  EXPECT_TRUE(cursor.Accept(Event(8)));
  EXPECT_TRUE(cursor.Accept(Event(9)));
  EXPECT_EQ(cursor.after_index(), 8U);
}

TEST(WatchCursor, AGapMovesItOn) {
  WatchCursor cursor(3);
  EXPECT_TRUE(cursor.Accept(Event(4)));
  EXPECT_TRUE(cursor.Accept(WatchGap{20}));
  EXPECT_EQ(cursor.after_index(), 20U);
  cursor.Restart();
  EXPECT_TRUE(cursor.Accept(Event(21)));
}

TEST(WatchCursor, AGapInAnotherLogMovesItBack) {
  for (const std::uint64_t position : {(std::uint64_t{3} << 40U) + 5, std::uint64_t{5000}}) {
    WatchCursor cursor(position);
    EXPECT_TRUE(cursor.Accept(WatchGap{20}));
    EXPECT_TRUE(cursor.Accept(Event(21)));
  }
}

TEST(StreamRetry, GoesAtOnceWhereItIsSentAndPausesWhenItIsSentOnFromThere) {
  SeededRandom random(1);
  CallShared shared(random, 1);
  StreamRetry retry(shared);
  const BootTime now{Seconds(1000)};
  Failure elsewhere = Unknown();
  elsewhere.error.field = "endpoints";
  elsewhere.error.limit = "127.0.0.1:7001,127.0.0.1:7002";
  EXPECT_EQ(retry.OnEnd(0, elsewhere, now), now);
  EXPECT_EQ(retry.home(), "127.0.0.1:7001");
  EXPECT_GT(retry.OnEnd(0, elsewhere, now), now);
  EXPECT_EQ(retry.home(), "127.0.0.1:7002");
  EXPECT_GT(retry.OnEnd(0, Unknown(), now), now);
  EXPECT_EQ(retry.home(), "");
}

TEST(StreamRetry, PausesGrowEndWithAMessageAndChangeTheEndpoint) {
  SeededRandom random(1);
  CallShared shared(random, 2);
  StreamRetry retry(shared);
  const BootTime now{Seconds(1000)};
  Duration longest{};
  for (int i = 0; i < 10; ++i) {
    const std::size_t endpoint = retry.endpoint();
    const auto next = retry.OnEnd(endpoint, Unknown(), now);
    ASSERT_TRUE(next.has_value());
    longest = std::max(longest, *next - now);
    EXPECT_NE(retry.endpoint(), endpoint);
  }
  EXPECT_GE(longest, Millis(2500));
  EXPECT_LE(longest, Seconds(5));
  retry.OnMessage();
  EXPECT_LE(*retry.OnEnd(retry.endpoint(), Unknown(), now) - now, Millis(100));
  EXPECT_FALSE(retry.OnEnd(retry.endpoint(), Final(), now).has_value());
}

}  // namespace
}  // namespace holdfast::client
