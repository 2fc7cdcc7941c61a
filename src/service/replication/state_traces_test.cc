#include "service/replication/state_traces.h"

#include <gtest/gtest.h>

namespace holdfast::engine {
namespace {

class StateTracesTest : public testing::Test {
 protected:
  StateTracesTest() {
    for (std::uint64_t index = 1; index <= 5000; ++index) {
      traces_.Note({index, index * 7});
    }
  }
  StateTraces traces_;
  const StateTrace same_{4900, 4900 * 7};
  const StateTrace other_{4950, 1};
};

TEST_F(StateTracesTest, OneAgainstOneTheLeaderIsRight) {
  EXPECT_TRUE(traces_.Outvoted(other_, {}));
  EXPECT_FALSE(traces_.Outvoted({}, {other_}));
  EXPECT_FALSE(traces_.Outvoted(same_, {}));
}

TEST_F(StateTracesTest, OfThreeTheOneThatDiffersIsWrongWhetherItLeadsOrNot) {
  EXPECT_TRUE(traces_.Outvoted({}, {other_, other_}));
  EXPECT_TRUE(traces_.Outvoted(other_, {other_}));
  EXPECT_FALSE(traces_.Outvoted({}, {same_, other_}));
  EXPECT_FALSE(traces_.Outvoted(same_, {other_}));
  EXPECT_FALSE(traces_.Outvoted(other_, {same_}));
}

TEST_F(StateTracesTest, WhatItDoesNotKnowSaysNothing) {
  EXPECT_FALSE(traces_.Outvoted({}, {{5001, 1}, {3, 1}, {0, 0}, {0, 9}}));
}

// Its record stays in etcd after it has stopped, and a node that starts may reach that state first.
TEST_F(StateTracesTest, ANodeThatWasWrongConvictsNobodyBeforeTheLeaderIsHeard) {
  const StateTrace ahead{5001, 1};
  EXPECT_FALSE(traces_.Outvoted(ahead, {other_}));
}

}  // namespace
}  // namespace holdfast::engine
