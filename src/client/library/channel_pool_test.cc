#include "client/library/channel_pool.h"

#include <gtest/gtest.h>

namespace holdfast::client {
namespace {

// A channel connects only for a call, so these tests open no connection.
class ChannelPoolTest : public ::testing::Test {
 protected:
  ChannelPool::Channel GetAt(Duration time) { return pool.Get(0, BootTime{} + time); }

  ChannelPool pool{{"127.0.0.1:1"}, std::nullopt, Seconds(1)};
  const ChannelPool::Channel first = GetAt(Seconds(0));
};

TEST_F(ChannelPoolTest, ReplacesAFailedChannelOnce) {
  pool.Replace(0, first);
  const auto second = GetAt(Seconds(1));
  EXPECT_NE(second, first);
  pool.Replace(0, first);
  EXPECT_EQ(GetAt(Seconds(2)), second);
}

TEST_F(ChannelPoolTest, KeepsANewChannelThatWorksAfterAFailure) {
  pool.Replace(0, first);
  EXPECT_EQ(GetAt(Millis(50)), first);
  EXPECT_EQ(GetAt(Seconds(2)), first);
}

TEST_F(ChannelPoolTest, ReplacesANewChannelThatKeepsFailing) {
  pool.Replace(0, first);
  EXPECT_EQ(GetAt(Millis(50)), first);
  pool.Replace(0, first);
  EXPECT_NE(GetAt(Millis(100)), first);
}

}  // namespace
}  // namespace holdfast::client
