// Tests that neither the takes of central pools nor one tenant can crowd out other commands.
#include <string>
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

// Returns how many commands with this body the tenant can add.
std::size_t Flood(Admission& admission, const std::string& tenant,
                  const decltype(core::Command::body)& body) {
  std::size_t added = 0;
  while (admission.Add({{1, 1}, {tenant, "default", body}})) {
    ++added;
  }
  return added;
}

TEST(LaneRoom, ATenantLeavesRoomForOthersOnceThereAreAny) {
  Admission admission({.others_max = 100, .take_lines_max = 400});
  const core::TakeTokens take{std::vector<core::TakeLine>(10, {"p"})};
  EXPECT_EQ(Flood(admission, "busy", core::Acquire{}), 100U);
  EXPECT_EQ(Flood(admission, "busy", take), 40U);
  EXPECT_EQ(Flood(admission, "quiet", core::Acquire{}), 0U);
  EXPECT_EQ(Flood(admission, "quiet", take), 0U);
  for (int round = 0; round < 2; ++round) {
    admission.TakeAll();
    for (const char* tenant : {"busy", "quiet"}) {
      EXPECT_EQ(Flood(admission, tenant, core::Acquire{}), 25U);
      EXPECT_EQ(Flood(admission, tenant, take), 10U);
    }
    EXPECT_TRUE(admission.Add({{1, 1}, {"busy", "default", core::Renew{}}}));
    EXPECT_TRUE(admission.Add({ReplyTo{}, {"", "", core::Detach{}}}));
  }
}

}  // namespace
}  // namespace holdfast::engine
