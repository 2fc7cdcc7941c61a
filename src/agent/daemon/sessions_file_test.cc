// Tests the agent's sessions file, and how the acceptor detects protocols.
#include "agent/daemon/sessions_file.h"

#include <filesystem>
#include <fstream>

#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include "agent/daemon/acceptor.h"
#include "common/base/text_file.h"

namespace holdfast::agent_daemon {
namespace {

using ::testing::HasSubstr;

class SessionsFileTest : public ::testing::Test {
 protected:
  SessionsFileTest() { std::filesystem::create_directory(folder_); }
  ~SessionsFileTest() override { std::filesystem::remove_all(folder_); }

  SessionsFile Open(const std::string& boot = "boot") {
    note_.clear();
    return SessionsFile::Open(path_, boot, note_).value();
  }
  void Overwrite(const std::string& bytes) const {
    std::ofstream(path_, std::ios::binary) << bytes;
  }

  const std::string folder_ = ::testing::TempDir() + "holdfast-saved-" + ToHex(RandomId());
  const std::string path_ = folder_ + "/sessions";
  const Id128 a_{1};
  const Id128 b_{2};
  std::string note_;
};

TEST_F(SessionsFileTest, HasTheLastRecordOfEachKey) {
  ASSERT_TRUE(Open().Write({{a_, "one"}, {b_, "two"}, {a_, "three"}, {b_, ""}}).ok());
  EXPECT_EQ(Open().records(), (SessionsFile::Records{{a_, "three"}}));
  EXPECT_EQ(note_, "");
  EXPECT_EQ(std::filesystem::status(path_).permissions(),
            std::filesystem::perms::owner_read | std::filesystem::perms::owner_write);
}

TEST_F(SessionsFileTest, DoesNotGrowWithTime) {
  SessionsFile file = Open();
  for (int i = 0; i < 20'000; ++i) {
    ASSERT_TRUE(file.Write({{a_, std::string(200, 'x')}}).ok());
  }
  EXPECT_LT(std::filesystem::file_size(path_), 1'100'000U);
}

TEST_F(SessionsFileTest, BelongsToOneAgentAndOneBoot) {
  {
    SessionsFile file = Open();
    ASSERT_TRUE(file.Write({{a_, "one"}}).ok());
    EXPECT_EQ(SessionsFile::Open(path_, "boot", note_).error().code, ErrorCode::kBusy);
  }
  EXPECT_TRUE(Open("another").records().empty());
  EXPECT_THAT(note_, HasSubstr("rebooted"));
}

TEST_F(SessionsFileTest, IgnoresATruncatedWrite) {
  ASSERT_TRUE(Open().Write({{a_, "one"}}).ok());
  const std::size_t first = std::filesystem::file_size(path_);
  ASSERT_TRUE(Open().Write({{b_, "two"}}).ok());
  const std::string whole = *ReadTextFile(path_);
  for (std::size_t size = first; size < whole.size(); ++size) {
    Overwrite(whole.substr(0, size));
    EXPECT_EQ(Open().records(), (SessionsFile::Records{{a_, "one"}})) << size;
  }
}

TEST_F(SessionsFileTest, UsesNothingOfADamagedFile) {
  ASSERT_TRUE(Open().Write({{a_, "one"}, {b_, "two"}}).ok());
  const std::string whole = *ReadTextFile(path_);
  for (std::size_t at = 0; at < whole.size(); ++at) {
    std::string damaged = whole;
    damaged[at] ^= 0x40;
    Overwrite(damaged);
    EXPECT_TRUE(Open().records().empty()) << at;
    EXPECT_NE(note_, "") << at;
  }
}

TEST(Acceptor, DetectsTheProtocolFromTheFirstLine) {
  EXPECT_EQ(DetectProtocol("PRI * HTTP/2.0\r\n"), Protocol::kGrpc);
  EXPECT_EQ(DetectProtocol("GET /metrics HTTP/1.1\r\n"), Protocol::kHttp);
  EXPECT_EQ(DetectProtocol("GET /a/key\r\n"), Protocol::kResp);
  EXPECT_EQ(DetectProtocol("*"), Protocol::kResp);
  EXPECT_EQ(DetectProtocol("PRI * HT"), std::nullopt);
  const std::string filler(9000, 'x');
  EXPECT_EQ(DetectProtocol("SET key " + filler), Protocol::kResp);
  EXPECT_EQ(DetectProtocol("GET /" + filler), std::nullopt);
  EXPECT_EQ(DetectProtocol("GET /" + filler + "\r\n"), Protocol::kResp);
  EXPECT_EQ(DetectProtocol("GET /" + filler + " HTTP/1.1\r\n"), Protocol::kHttp);
}

}  // namespace
}  // namespace holdfast::agent_daemon
