// Tests which connection owns a lease, and how its waits are measured.
#include "agent/sessions/connection_table.h"

#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include "agent/sessions/testing/fixture.h"

namespace holdfast::sessions {
namespace {

TEST(ConnectionTableTest, ALeaseBelongsToTheConnectionThatLastUsedIt) {
  ConnectionTable table;
  table.Open(1);
  table.Open(2);
  EXPECT_TRUE(table.SetOwner(Id128{7}, {{}, 1, true, Duration{}}));
  EXPECT_TRUE(table.SetOwner(Id128{7}, {{}, 2, true, Seconds(3)}));
  EXPECT_TRUE(table.Close(1, kTestStart).owned_leases.empty());
  EXPECT_FALSE(table.SetOwner(Id128{7}, {{}, 1, true, Duration{}})) << "it has closed";
  EXPECT_EQ(table.Close(2, kTestStart).owned_leases.at(Id128{7}), Seconds(3));
}

TEST(ConnectionTableTest, ALeaseThatLingersForeverHasNoOwner) {
  ConnectionTable table;
  table.Open(1);
  table.SetOwner(Id128{7}, {{}, 1, true, Duration{}});
  table.SetOwner(Id128{7}, {{}, 1, true, std::nullopt});
  EXPECT_TRUE(table.Close(1, kTestStart).owned_leases.empty());
}

TEST(ConnectionTableTest, ASlowResponseIsRememberedForFiveSeconds) {
  ConnectionTable table;
  for (const ConnectionId id : {1U, 2U}) {
    table.Open(id);
    table.OnRequestArrived(id, kTestStart);
    table.OnRequestDone(id, kTestStart, kTestStart + Seconds(2));
  }
  EXPECT_EQ(table.Close(1, kTestStart + Seconds(6)).longest_wait, Seconds(2));
  EXPECT_EQ(table.Close(2, kTestStart + Seconds(7)).longest_wait, Duration{});
}

TEST(ConnectionTableTest, AnUnansweredRequestCountsAsAWait) {
  ConnectionTable table;
  table.Open(1);
  table.OnRequestArrived(1, kTestStart);
  EXPECT_EQ(table.Close(1, kTestStart + Seconds(9)).longest_wait, Seconds(9));
}

}  // namespace
}  // namespace holdfast::sessions
