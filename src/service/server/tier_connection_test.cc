// Tests how a node finds the API of the global cluster from the addresses of its voters.
#include "service/server/tier_connection.h"

#include <gtest/gtest.h>

namespace holdfast::server {
namespace {

TEST(ClientAddressesOfVoters, KeepsEachHostAndLeavesOutWhatIsNoMachine) {
  EXPECT_EQ(ClientAddressesOfVoters({"a.example:7462", "[::1]:21442", "etcd", "b:12", "c:http"}),
            (std::vector<std::string>{"a.example:7450", "[::1]:21430"}));
}

}  // namespace
}  // namespace holdfast::server
