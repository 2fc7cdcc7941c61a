#include "tools/sim/level_checker.h"

#include <gmock/gmock.h>
#include <gtest/gtest.h>

namespace holdfast::sim {
namespace {

using testing::HasSubstr;

core::Batch FirstBatchWithRise(std::uint32_t level) {
  return {.index = 1,
          .commands = {{"", "", core::EpochStart{}}, {"", "", core::SetFeatureLevel{level}}}};
}

TEST(SealedLevel, MustBeOneThatIsServed) {
  EXPECT_EQ(CheckSealedLevel(FirstBatchWithRise(core::kFeatureLevelMin), core::kFeatureLevelMin),
            "");
  EXPECT_THAT(CheckSealedLevel({}, core::kFeatureLevelMin - 1), HasSubstr("leaves the log"));
}

TEST(SealedLevel, RisesWithoutCommandsOfClients) {
  core::Batch batch = FirstBatchWithRise(core::kFeatureLevelMin);
  batch.commands.push_back({"p", "default", core::Acquire{}});
  EXPECT_THAT(CheckSealedLevel(batch, core::kFeatureLevelMin), HasSubstr("acquire together"));
}

class RiseCheckerTest : public testing::Test {
 protected:
  void Register(const std::string& node, std::uint32_t level) {
    journal::etcd::NodeRecord record;
    record.feature_level_max = level;
    store_.Run(
        {{}, {journal::etcd::Put{layout_.Node(node), journal::etcd::EncodeRecord(record)}}, {}});
    checker_.ObserveNodes(store_, layout_);
  }
  std::string RaiseTo(std::uint32_t level) const {
    return checker_.CheckBatch(FirstBatchWithRise(level));
  }

 private:
  const journal::etcd::Layout layout_{"/t"};
  journal::etcd::FakeEtcd store_;
  RiseChecker checker_;
};

TEST_F(RiseCheckerTest, WaitsForTheLastNode) {
  Register("a", core::kFeatureLevelMin);
  Register("b", core::kFeatureLevelMax);
  EXPECT_EQ(RaiseTo(core::kFeatureLevelMin), "");
  EXPECT_THAT(RaiseTo(core::kFeatureLevelMax), HasSubstr("which a lacks"));
  Register("a", core::kFeatureLevelMax);
  EXPECT_EQ(RaiseTo(core::kFeatureLevelMax), "");
}

TEST_F(RiseCheckerTest, AllowsForANodeThatRegistersTooLate) {
  Register("a", core::kFeatureLevelMax);
  Register("b", core::kFeatureLevelMin);
  EXPECT_EQ(RaiseTo(core::kFeatureLevelMax), "");
}

}  // namespace
}  // namespace holdfast::sim
