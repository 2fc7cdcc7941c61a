// In a simulation, the checker of the log reports a planted bug before any client can act on it. So
// these tests show directly that the clients' checker objects as well.
#include "tools/sim/hold_checker.h"

#include <gtest/gtest.h>

#include "tools/sim/cluster.h"

namespace holdfast::sim {
namespace {

Belief Writer(core::Token token) {
  return {"r", token};
}

Belief Reader(core::Token token, core::Token generation, core::Share share = {},
              std::optional<std::uint32_t> slot = {}) {
  return {"r", token, core::SharedHold{share, generation, slot}};
}

class HoldCheckerTest : public testing::Test {
 protected:
  // The last of the holds accesses the resource.
  void Access(const std::vector<Belief>& holds) { checker_.OnAccess("n", holds.back(), holds); }
  const std::string& violation() const { return site_.violation(); }

  Cluster site_{1, 3};
  HoldChecker checker_{site_};
};

TEST_F(HoldCheckerTest, AcceptsReadersBetweenWriters) {
  Access({Writer(1)});
  Access({Reader(2, 2), Reader(3, 2, {.limit = 2}, 0)});
  Access({Reader(3, 2, {.limit = 2}, 0), Reader(2, 2)});
  Access({Reader(2, 2), Reader(4, 2, {.limit = 2}, 0)});
  Access({Writer(5)});
  EXPECT_EQ(violation(), "");
}

TEST_F(HoldCheckerTest, FindsEachKindOfConflict) {
  EXPECT_EQ(FindConflict({Reader(1, 1), Writer(2)}), "tokens 1 2 are in use, and 2 is exclusive");
  EXPECT_EQ(FindConflict({Reader(1, 1, {.limit = 2}, 0), Reader(2, 1, {.limit = 9, .permits = 2})}),
            "tokens 1 2 are in use, and 1 allows 2 permits and not 3");
  EXPECT_EQ(FindConflict({Reader(1, 1, {.limit = 2}, 0), Reader(2, 1, {.limit = 2}, 0)}),
            "tokens 1 2 are in use, and 2 has the slot of another");
}

TEST_F(HoldCheckerTest, ReadersMustNotFenceEachOtherOut) {
  Access({Reader(1, 1), Reader(2, 2)});
  Access({Reader(2, 2), Reader(1, 1)});
  EXPECT_EQ(violation(), "I8: the guard of n/r rejects the current token 1 after fence 2");
}

TEST_F(HoldCheckerTest, ReaderMustFenceOutTheFormerWriter) {
  Access({Writer(1)});
  Access({Reader(2, 1)});
  EXPECT_EQ(violation(), "I3: the guard of n/r still accepts token 1 after token 2");
}

TEST_F(HoldCheckerTest, FormerHolderOfASlotMustNotReturn) {
  Access({Reader(2, 1, {.limit = 2}, 0)});
  Access({Reader(1, 1, {.limit = 2}, 0)});
  EXPECT_EQ(violation(), "I8: the guard of n/r/0 rejects the current token 1 after fence 2");
}

TEST_F(HoldCheckerTest, ExemptionCoversOnlyItsOwnHolds) {
  checker_.may_overlap = [](const std::string& /*name_space*/, core::Token /*a*/, core::Token b) {
    return b == 1 ? "exempt" : nullptr;
  };
  Access({Writer(1), Writer(2)});
  EXPECT_EQ(violation(), "");
  EXPECT_EQ(site_.counts()["exempt"], 1U);
  Access({Writer(1), Writer(2), Reader(3, 3)});
  EXPECT_EQ(violation(),
            "I8: a client acts on n/r while tokens 2 3 are in use, and 2 is exclusive");
}

}  // namespace
}  // namespace holdfast::sim
