// Tests the turns, timers and signals of EventLoop.
#include "common/net/event_loop.h"

#include <csignal>
#include <string>

#include <gtest/gtest.h>

namespace holdfast::net {
namespace {

TEST(EventLoop, ATurnRunsReadyTasksInOrderUpToItsLimit) {
  EventLoop loop;
  std::string ran;
  for (const char name : {'a', 'b', 'c'}) {
    loop.Post([&ran, name] { ran += name; });
  }
  EXPECT_EQ(ran, "");
  loop.RunTurn(2);
  EXPECT_EQ(ran, "ab");
  loop.RunTurn(2);
  EXPECT_EQ(ran, "abc");
}

TEST(EventLoop, ATurnWaitsForTheEarliestTimer) {
  EventLoop loop;
  std::string ran;
  loop.After(Seconds(3600), [&ran] { ran += "late"; });
  loop.After(Millis(1), [&ran] { ran += "early"; });
  loop.RunTurn(10);
  EXPECT_EQ(ran, "early");
}

TEST(EventLoop, ASignalRunsItsTaskEachTime) {
  EventLoop loop;
  int received = 0;
  loop.OnSignal(SIGUSR1, [&received] { ++received; });
  for (int sent = 1; sent <= 2; ++sent) {
    ASSERT_EQ(std::raise(SIGUSR1), 0);
    loop.RunTurn(10);
    EXPECT_EQ(received, sent);
  }
}

}  // namespace
}  // namespace holdfast::net
