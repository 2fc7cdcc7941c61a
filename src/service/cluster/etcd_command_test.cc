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

// Returns the address for etcd, or the message of the error.
std::string MetricsListenOf(const std::string& text, const std::vector<std::string>& taken = {}) {
  const Result<std::string> address = ParseMetricsListen(text, taken);
  return address.ok() ? *address : address.error().message;
}

TEST(EtcdCommand, TheMetricsAddressGetsAFormThatEtcdBinds) {
  for (const char* text : {"", "127.0.0.1:2381", "0.0.0.0:65535", "[::1]:2381", "127.0.0.1:0"}) {
    EXPECT_EQ(MetricsListenOf(text), text);
  }
  // Go listens on both IPv4 and IPv6 for either wildcard.
  EXPECT_EQ(MetricsListenOf(":19999"), "0.0.0.0:19999");
  EXPECT_EQ(MetricsListenOf("[::]:19999"), "0.0.0.0:19999");
  EXPECT_EQ(MetricsListenOf("localhost:2381"), "127.0.0.1:2381");
  EXPECT_EQ(MetricsListenOf("[127.0.0.1]:2381"), "127.0.0.1:2381");
}

TEST(EtcdCommand, AMetricsAddressThatEtcdCannotBindIsRefused) {
  for (const char* text : {"2381", "127.0.0.1", "127.0.0.1:", "[::1]", "127.0.0.1:65536",
                           "127.0.0.1:http", "127.0.0.1:-1", "127.0.0.1:2381/metrics"}) {
    EXPECT_THAT(MetricsListenOf(text), HasSubstr("needs a port")) << text;
  }
  for (const char* text : {"a.example:2381", "127.1:2381", "::1:2381", ":::2381", "::1",
                           "[::1:2381", "[fe80::1%eth0]:2381", "http://127.0.0.1:2381"}) {
    EXPECT_THAT(MetricsListenOf(text), HasSubstr("binds only to an IP address")) << text;
  }
}

TEST(EtcdCommand, TheMetricsAddressNeedsItsOwnPort) {
  const std::vector<std::string> taken = {"", "0.0.0.0:7420", "192.0.2.1:7432", "127.0.0.1:0"};
  for (const char* text : {"127.0.0.1:7420", "[::1]:7420", "192.0.2.1:7432", ":7432"}) {
    EXPECT_THAT(MetricsListenOf(text, taken), HasSubstr("already listens")) << text;
  }
  for (const char* text : {"127.0.0.1:7432", "0.0.0.0:420", "127.0.0.1:0"}) {
    EXPECT_EQ(MetricsListenOf(text, taken), text);
  }
}

}  // namespace
}  // namespace holdfast::cluster
