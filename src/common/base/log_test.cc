// Tests that the log outlives the static objects of the process.
#include "common/base/log.h"

#include <cstdlib>

#include <gtest/gtest.h>

namespace holdfast {
namespace {

// Exit handlers and static destructors run in the reverse order of their registration.
void LogBeforeAndDuringExit() {
  ASSERT_EQ(std::atexit([] { log::Warning("the last line"); }), 0);
  log::Warning("the first line");
  std::exit(0);  // NOLINT(concurrency-mt-unsafe): this process has one thread.
}

TEST(Log, WorksWhileTheProcessExits) {
  GTEST_FLAG_SET(death_test_style, "threadsafe");  // This starts a process that has not logged yet.
  EXPECT_EXIT(LogBeforeAndDuringExit(), testing::ExitedWithCode(0), "warning the last line");
}

}  // namespace
}  // namespace holdfast
