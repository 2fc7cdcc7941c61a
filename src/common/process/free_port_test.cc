#include "common/process/free_port.h"

#include <set>
#include <vector>

#include <gtest/gtest.h>

namespace holdfast::bench {
namespace {

// Drawn at random from 12,001, two of 250 would be the same in 92 of 100 runs.
TEST(FreePort, IsNotGivenAgainThoughNothingListensYet) {
  for (int round = 0; round < 4; ++round) {
    const std::vector<int> ports = FreePorts(250).value();
    EXPECT_EQ(std::set<int>(ports.begin(), ports.end()).size(), ports.size());
  }
}

}  // namespace
}  // namespace holdfast::bench
