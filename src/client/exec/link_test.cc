#include "client/exec/link.h"

#include <gtest/gtest.h>

namespace holdfast::exec {
namespace {

TEST(Link, LastWordsArriveThoughAMessageWasNotRead) {
  auto ends = MakeLink();
  ASSERT_TRUE(ends.ok());
  ToWrapper last;
  last.kind = ToWrapper::Kind::kEnded;
  last.wait_status = 7;
  ASSERT_TRUE(SendBytes(ends->supervisor.get(), &last, sizeof last));
  const ToSupervisor late;
  ASSERT_TRUE(SendBytes(ends->wrapper.get(), &late, sizeof late));
  ends->supervisor.Close();
  ToWrapper got;
  EXPECT_EQ(ReceiveBytes(ends->wrapper.get(), &got, sizeof got), Received::kMessage);
  EXPECT_EQ(got.wait_status, 7);
  EXPECT_EQ(ReceiveBytes(ends->wrapper.get(), &got, sizeof got), Received::kGone);
}

}  // namespace
}  // namespace holdfast::exec
