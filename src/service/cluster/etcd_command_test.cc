#include "service/cluster/etcd_command.h"

#include <string>
#include <vector>

#include <gmock/gmock.h>
#include <gtest/gtest.h>

namespace holdfast::cluster {
namespace {

using ::testing::Contains;
using ::testing::HasSubstr;
using ::testing::IsSupersetOf;
using ::testing::Not;

std::vector<Command> CommandsOfAMember(const EtcdSettings& settings) {
  return {ResumeCommand(settings), FoundCommand(settings, "token"), JoinCommand(settings, {})};
}

TEST(EtcdCommand, TheBundledVersionGetsExperimentalFlags) {
  for (const Command& command : CommandsOfAMember({})) {
    EXPECT_THAT(command, IsSupersetOf({"--experimental-compaction-batch-limit=50",
                                       "--experimental-peer-skip-client-san-verification=true"}));
  }
  EXPECT_THAT(PrivateCommand({}, "token"), Contains("--experimental-compaction-batch-limit=50"));
}

TEST(EtcdCommand, LaterVersionsGetNoExperimentalFlag) {
  for (const char* version : {"3.6", "3.7", "3.10"}) {
    SCOPED_TRACE(version);
    EtcdSettings settings;
    settings.minor_version = version;
    std::vector<Command> commands = CommandsOfAMember(settings);
    for (const Command& command : commands) {
      EXPECT_THAT(command, Contains("--peer-skip-client-san-verification=true"));
    }
    commands.push_back(PrivateCommand(settings, "token"));
    for (const Command& command : commands) {
      EXPECT_THAT(command, Contains("--compaction-batch-limit=50"));
      EXPECT_THAT(command, Not(Contains(HasSubstr("experimental"))));
    }
  }
}

}  // namespace
}  // namespace holdfast::cluster
