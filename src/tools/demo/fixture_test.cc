// Tests that a fixture reports failed processes and leaves nothing behind.
#include "tools/demo/fixture.h"

#include <csignal>
#include <filesystem>

#include <gmock/gmock.h>
#include <gtest/gtest.h>

namespace holdfast::demo {
namespace {

bool ProcessExists(pid_t pid) {
  return kill(pid, 0) == 0;
}

TEST(Fixture, RestartsAProcessAndCleansUpEvenIfItIsFrozen) {
  auto fixture = Fixture::Create().value();
  const std::string directory = fixture->PathOf("");
  Process* process = fixture->Start({.name = "idle", .command = {"sleep", "600"}}).value();
  const pid_t first = process->pid();
  ASSERT_TRUE(process->Restart().ok());
  const pid_t second = process->pid();
  EXPECT_FALSE(ProcessExists(first));
  EXPECT_TRUE(ProcessExists(second));
  EXPECT_TRUE(std::filesystem::exists(process->log_file()));
  process->SetFrozen(true);
  fixture.reset();
  EXPECT_FALSE(ProcessExists(second));
  EXPECT_FALSE(std::filesystem::exists(directory));
}

TEST(Fixture, AnErrorQuotesTheLog) {
  const auto fixture = Fixture::Create().value();
  const std::vector<std::string> failing = {"sh", "-c", "echo the reason; exit 3"};
  const auto started =
      fixture->Start({.name = "server", .command = failing, .ready = [] { return false; }});
  ASSERT_FALSE(started.ok());
  EXPECT_THAT(started.error().message, testing::HasSubstr("the reason"));
  const Status ran = fixture->RunCommand("tool", failing);
  ASSERT_FALSE(ran.ok());
  EXPECT_THAT(ran.error().message, testing::HasSubstr("the reason"));
  EXPECT_TRUE(fixture->RunCommand("tool", {"true"}).ok());
}

}  // namespace
}  // namespace holdfast::demo
