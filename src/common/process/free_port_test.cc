// Tests that a reserved port is not handed out twice.
#include "common/process/free_port.h"

#include <set>
#include <vector>

#include <gtest/gtest.h>

namespace holdfast::bench {
namespace {

// Without reservations, 250 random ports out of 12,001 would have a duplicate in 92 % of the runs.
TEST(FreePort, IsNotGivenAgainThoughNothingListensYet) {
  for (int round = 0; round < 4; ++round) {
    const std::vector<int> ports = FreePorts(250).value();
    EXPECT_EQ(std::set<int>(ports.begin(), ports.end()).size(), ports.size());
  }
}

}  // namespace
}  // namespace holdfast::bench
