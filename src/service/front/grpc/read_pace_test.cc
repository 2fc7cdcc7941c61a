// Tests when a stream reads its next frame.
#include "service/front/grpc/read_pace.h"

#include <gtest/gtest.h>

namespace holdfast::grpc_front {
namespace {

// Simulates a client that waits for each response. Returns how many of its frames are read only
// after the response.
int ReadAfterAnswer(ReadPace& pace, int frames) {
  int after = 0;
  for (int i = 0; i < frames; ++i) {
    pace.OnFrame(1, 0);
    after += pace.AfterAnswer() ? 1 : 0;
  }
  return after;
}

TEST(ReadPaceTest, AClientThatWaitsIsMostlyReadAfterTheAnswer) {
  ReadPace pace;
  EXPECT_GT(ReadAfterAnswer(pace, 10'000), 9'000);
}

TEST(ReadPaceTest, AClientThatSendsAheadIsReadAtOnce) {
  ReadPace pace;
  ReadAfterAnswer(pace, 10'000);
  int frames_until_detected = 0;
  while (pace.AfterAnswer()) {
    pace.OnFrame(1, 0);
    ++frames_until_detected;
  }
  EXPECT_LE(frames_until_detected, 128);
  pace.OnFrame(1, 3);
  EXPECT_FALSE(pace.AfterAnswer());
  EXPECT_EQ(ReadAfterAnswer(pace, 7), 0) << "it has to wait several times first";
}

TEST(ReadPaceTest, FramesOfManyOperationsAreReadAtOnce) {
  ReadPace pace;
  for (int i = 0; i < 100; ++i) {
    pace.OnFrame(2, 0);
    EXPECT_FALSE(pace.AfterAnswer());
  }
}

}  // namespace
}  // namespace holdfast::grpc_front
