#include "common/auth/settings_file.h"

#include <filesystem>
#include <fstream>
#include <map>

#include <gmock/gmock.h>
#include <gtest/gtest.h>

namespace holdfast::auth {
namespace {

using testing::ElementsAre;
using testing::HasSubstr;
using testing::Pair;

class SettingsFileTest : public testing::Test {
 protected:
  ~SettingsFileTest() override { std::filesystem::remove(path_); }

  Status Read(const std::string& text) {
    std::ofstream(path_, std::ios::binary) << text;
    return ReadSettingsFile(
        path_, identities_, [&](const std::string& key, const std::string& value) {
          settings_[key] = value;
          return key == "unknown" ? InvalidArgument(key, "a known key", "no such key") : Status();
        });
  }

  const std::string path_ = testing::TempDir() + "settings." +
                            testing::UnitTest::GetInstance()->current_test_info()->name();
  std::vector<Identity> identities_;
  std::map<std::string, std::string> settings_;
};

TEST_F(SettingsFileTest, PassesOnEachValueAsAFlagWouldHaveIt) {
  ASSERT_TRUE(Read("count = 1_000\ninsecure = true\n[etcd]\nendpoints = ['a:1', 'b:2']\n").ok());
  EXPECT_THAT(settings_, ElementsAre(Pair("count", "1000"), Pair("etcd.endpoints", "a:1,b:2"),
                                     Pair("insecure", "true")));
}

TEST_F(SettingsFileTest, ReadsAFileAsWindowsSavesIt) {
  ASSERT_TRUE(Read("\xef\xbb\xbftick = '1s'\r\n\r\n# A comment.\r\n").ok());
  EXPECT_THAT(settings_, ElementsAre(Pair("tick", "1s")));
}

TEST_F(SettingsFileTest, AnEmptyListOfRightsDoesNotAllowEverything) {
  const Status read = Read("[[identity]]\nname = 'till'\nallow = []\n");
  ASSERT_FALSE(read.ok());
  EXPECT_THAT(read.error().message, HasSubstr("omit it to allow all names"));
}

TEST_F(SettingsFileTest, ReadsEveryFieldOfAnIdentity) {
  ASSERT_TRUE(Read(R"([[identity]]
name = "till"
role = "reader"
token_sha256 = "aa"
token_file = ["old", "new"]
namespaces = ["shop"]
allow = [{ prefix = "orders/", verbs = "lock" }, { prefix = "stock/", verbs = "look" }]
scripts = false
any_address = true
)")
                  .ok());
  const Identity expected{.name = "till",
                          .role = Role::kReader,
                          .token_sha256 = {"aa"},
                          .token_file = {"old", "new"},
                          .namespaces = {"shop"},
                          .allow = {{"orders/", true}, {"stock/", false}},
                          .scripts = false,
                          .any_address = true};
  EXPECT_THAT(identities_, ElementsAre(expected));
  EXPECT_TRUE(settings_.empty());
}

TEST_F(SettingsFileTest, AnErrorNamesTheFileAndTheField) {
  const std::map<std::string, std::string> field_by_text = {
      {"unknown = 1", "unknown"},
      {"tick = 1.5", "tick"},
      {"listen = ['a', 'b']", "listen"},
      {"[identity]\nname = 'a'", "identity"},
      {"[[identity]]\nrole = 'root'", "identity.role"},
      {"[[identity]]\nscripts = 'no'", "identity.scripts"},
      {"[[identity]]\nallow = [{ prefix = 'a', verbs = 'write' }]", "identity.allow"},
      {"[[identity]]\nallow = [{ prefixes = 'a' }]", "identity.allow"},
      {"[[identity]]\npassword = 'a'", "identity.password"},
      {"tick = ", "config"}};
  for (const auto& [text, field] : field_by_text) {
    const Status status = Read(text);
    ASSERT_FALSE(status.ok()) << text;
    EXPECT_EQ(status.error().field, field) << text;
    EXPECT_THAT(status.error().message, HasSubstr(path_)) << text;
  }
}

TEST(CheckListener, OtherMachinesNeedTlsAndIdentifiedCallers) {
  EXPECT_TRUE(CheckListener("listen", "127.0.0.1:1", {}).ok());
  EXPECT_TRUE(CheckListener("listen", "[::1]:0", {}).ok());
  EXPECT_FALSE(CheckListener("listen", "0.0.0.0:1", {.tls = true}).ok());
  EXPECT_FALSE(CheckListener("listen", "0.0.0.0:1", {.names = true}).ok());
  EXPECT_TRUE(CheckListener("listen", "0.0.0.0:1", {.tls = true, .names = true}).ok());
  EXPECT_TRUE(CheckListener("listen", "0.0.0.0:1", {.waived = true}).ok());
  EXPECT_EQ(CheckListener("listen", "127.0.0.1:65536", {.waived = true}).error().limit,
            "HOST:PORT");
}

}  // namespace
}  // namespace holdfast::auth
