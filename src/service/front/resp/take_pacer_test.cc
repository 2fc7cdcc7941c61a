// Tests how the takes of a turn are divided among connections.
#include "service/front/resp/take_pacer.h"

#include <gtest/gtest.h>

namespace holdfast::resp {
namespace {

std::size_t TakeAll(TakePacer& pacer, TakePacer::Usage& usage) {
  std::size_t takes = 0;
  for (; pacer.HasRoom(usage); ++takes) {
    pacer.Count(usage);
  }
  return takes;
}

TEST(TakePacer, OneConnectionGetsEveryTurnInFull) {
  TakePacer pacer;
  TakePacer::Usage usage;
  EXPECT_EQ(TakeAll(pacer, usage), TakePacer::kTakesPerTurn);
  EXPECT_FALSE(pacer.EndTurn());
  EXPECT_EQ(TakeAll(pacer, usage), TakePacer::kTakesPerTurn);
}

TEST(TakePacer, ConnectionsShareEquallyFromTheSecondTurn) {
  TakePacer pacer;
  std::vector<TakePacer::Usage> connections(4);
  EXPECT_EQ(TakeAll(pacer, connections[0]), TakePacer::kTakesPerTurn);
  for (std::size_t index = 1; index < connections.size(); ++index) {
    EXPECT_EQ(TakeAll(pacer, connections[index]), 1U);
  }
  EXPECT_FALSE(pacer.EndTurn());
  for (TakePacer::Usage& usage : connections) {
    EXPECT_EQ(TakeAll(pacer, usage), TakePacer::kTakesPerTurn / 4);
  }
}

TEST(TakePacer, EveryConnectionAdvancesWhenThereAreMoreConnectionsThanTakes) {
  TakePacer pacer;
  std::vector<TakePacer::Usage> connections(2 * TakePacer::kTakesPerTurn);
  for (TakePacer::Usage& usage : connections) {
    pacer.Count(usage);
  }
  EXPECT_FALSE(pacer.EndTurn());
  for (TakePacer::Usage& usage : connections) {
    ASSERT_EQ(TakeAll(pacer, usage), 1U);
  }
}

TEST(TakePacer, WakesOnceWhenTheTurnEnds) {
  TakePacer pacer;
  int wakes = 0;
  pacer.WakeAfterTurn([&] { ++wakes; });
  EXPECT_EQ(wakes, 0);
  EXPECT_TRUE(pacer.EndTurn());
  EXPECT_FALSE(pacer.EndTurn());
  EXPECT_EQ(wakes, 1);
}

}  // namespace
}  // namespace holdfast::resp
