// Tests how much of a call's time its handler gets. agent/quota/fronts_test.cc tests the waiting.
#include "service/front/grpc/raw_call.h"

#include <gtest/gtest.h>

namespace holdfast::grpc_front {
namespace {

TEST(HandlerTimeout, LeavesTimeForTheResponse) {
  EXPECT_EQ(HandlerTimeout(Millis(20)), Millis(12));
  EXPECT_EQ(HandlerTimeout(Seconds(1)), Millis(980));
  EXPECT_EQ(HandlerTimeout(Seconds(-1)), Duration::zero());
  EXPECT_EQ(HandlerTimeout(Duration::max()), Seconds(60) - Millis(20));
}

}  // namespace
}  // namespace holdfast::grpc_front
