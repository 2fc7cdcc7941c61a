#include "service/cluster/supervisor/wal_tail.h"

#include <absl/strings/escaping.h>
#include <gtest/gtest.h>

namespace holdfast::cluster {
namespace {

// It has a checksum record, a state with the commit index 4, and entry 5.
std::string WalWithTail() {
  return absl::HexStringToBytes(
      "04000000000000840804100000000000"
      "1000000000000000080310bf97c7fe0b1a06080210071804"
      "1300000000000085080210a1eab3dc0d1a090800100218052201780000000000");
}

TEST(WalTail, IsCommittedOnce) {
  const std::string wal = WalWithTail();
  const WalAppend append = PlanCommitOfTail(wal + std::string(64, '\0')).value_or(WalAppend());
  EXPECT_EQ(append.offset, wal.size());
  EXPECT_EQ(absl::BytesToHexString(append.bytes),
            "0f00000000000081080310cec1a9181a0608021007180500");
  EXPECT_FALSE(PlanCommitOfTail(wal + append.bytes).has_value());
}

TEST(WalTail, IsLeftAloneInADamagedFile) {
  const std::string wal = WalWithTail();
  for (std::size_t size = 0; size <= wal.rfind('x'); ++size) {
    EXPECT_FALSE(PlanCommitOfTail(wal.substr(0, size)).has_value()) << size;
  }
  EXPECT_FALSE(PlanCommitOfTail(wal + std::string(64, '\0') + "after a hole").has_value());
  EXPECT_FALSE(PlanCommitOfTail(std::string(64, '\xff')).has_value());
}

}  // namespace
}  // namespace holdfast::cluster
