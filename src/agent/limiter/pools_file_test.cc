// Tests that the saved pools are read back, and that any damage is noticed.
#include "agent/limiter/pools_file.h"

#include <gtest/gtest.h>

#include "common/storage/testing/simulated_file_system.h"

namespace holdfast::agent {
namespace {

class PoolsFileTest : public testing::Test {
 protected:
  PoolsFileTest() { EXPECT_TRUE(files.CreateDirectory("state").ok()); }

  void Replace(const std::string& bytes) {
    ASSERT_TRUE(files.Remove("state/pools").ok());
    ASSERT_TRUE((*files.Create("state/pools"))->WriteAt(0, bytes).ok());
  }

  storage::SimulatedFileSystem files;
  const PoolsFile file{files, "state", "shop"};
  const std::vector<KnownPool> pools{
      {"shadow"},
      {"central",
       core::LimitSpec{.tokens = 5, .period = 6, .burst = 7000, .allow_when_unavailable = true}}};
};

TEST_F(PoolsFileTest, KeepsThePoolsOfOneNamespace) {
  EXPECT_TRUE(file.Read()->empty());
  {
    PoolsFileWriter writer(file, [this] { return pools; });
    writer.MarkChanged();
  }
  EXPECT_EQ(*file.Read(), pools);
  EXPECT_TRUE(PoolsFile(files, "state", "other").Read()->empty());
}

TEST_F(PoolsFileTest, NoticesEveryChangedByteAndEveryTruncation) {
  ASSERT_TRUE(file.Write(pools).ok());
  const std::string good = *(*files.Open("state/pools", true))->ReadAt(0, 1000);
  for (std::size_t i = 0; i < good.size(); ++i) {
    std::string changed = good;
    changed[i] ^= 1;
    Replace(changed);
    EXPECT_EQ(file.Read().error().code, ErrorCode::kCorrupt) << i;
    Replace(good.substr(0, i));
    EXPECT_EQ(file.Read().error().code, ErrorCode::kCorrupt) << i;
  }
}

}  // namespace
}  // namespace holdfast::agent
