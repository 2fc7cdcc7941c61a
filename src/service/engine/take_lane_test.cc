// Tests that the takes of central pools cannot crowd out or delay other commands.
#include <vector>

#include <gtest/gtest.h>

#include "service/engine/admission.h"

namespace holdfast::engine {
namespace {

QueuedCommand QueuedTake(std::size_t lines) {
  return {{1, 1}, {"", "default", core::TakeTokens{std::vector<core::TakeLine>(lines, {"p"})}}};
}

TEST(TakeLane, HasItsOwnRoomAndGoesLast) {
  Admission admission({.others_max = 1, .take_lines_max = 100, .take_lines_per_batch = 25});
  for (int i = 0; i < 10; ++i) {
    ASSERT_TRUE(admission.Add(QueuedTake(10)));
  }
  EXPECT_FALSE(admission.Add(QueuedTake(1)));
  EXPECT_TRUE(admission.Add({{1, 2}, {"", "default", core::Acquire{}}}));

  const auto no_time = [](const core::Command& /*command*/) { return Duration{}; };
  const std::vector<QueuedCommand> batch = admission.Take(4096, std::size_t{1} << 20U, no_time);
  ASSERT_EQ(batch.size(), 4U);
  EXPECT_TRUE(std::holds_alternative<core::Acquire>(batch.front().command.body));
  EXPECT_TRUE(admission.Add(QueuedTake(30)));
  EXPECT_FALSE(admission.Add(QueuedTake(1)));
  EXPECT_EQ(admission.TakeAll().size(), 8U);
  EXPECT_TRUE(admission.Add(QueuedTake(100)));
}

}  // namespace
}  // namespace holdfast::engine
