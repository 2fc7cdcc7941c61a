// Tests how profiles are read and how DynamoDB's endpoint is chosen. Each test has its own home
// directory and environment, and nothing here uses the network.
#include "orders/aws/profile.h"

#include <cstdlib>
#include <filesystem>
#include <fstream>
#include <optional>

#include <gtest/gtest.h>

namespace holdfast::aws {
namespace {

// NOLINTBEGIN(concurrency-mt-unsafe): these tests have one thread.
class AwsProfile : public ::testing::Test {
 public:
  void SetUp() override {
    ASSERT_NE(mkdtemp(home.data()), nullptr);
    std::filesystem::create_directory(home + "/.aws");
    for (const char* name :
         {"AWS_PROFILE", "AWS_DEFAULT_PROFILE", "AWS_CONFIG_FILE", "AWS_SHARED_CREDENTIALS_FILE",
          "AWS_REGION", "AWS_DEFAULT_REGION", "AWS_ENDPOINT_URL", "AWS_ENDPOINT_URL_DYNAMODB",
          "AWS_USE_FIPS_ENDPOINT", "AWS_CA_BUNDLE"}) {
      SetEnv(name, "");
    }
    SetEnv("HOME", home);
    SetEnv("BOTO_CONFIG", "~/boto");
  }
  void TearDown() override {
    for (const auto& [name, value] : saved) {
      value.has_value() ? setenv(name.c_str(), value->c_str(), 1) : unsetenv(name.c_str());
    }
    std::filesystem::remove_all(home);
  }

  void SetEnv(const char* name, const std::string& value) {
    const char* old = std::getenv(name);
    saved.try_emplace(name, old == nullptr ? std::nullopt : std::optional<std::string>(old));
    setenv(name, value.c_str(), 1);
  }
  void WriteFile(const std::string& name, const std::string& text) const {
    std::ofstream(home + '/' + name, std::ios::binary) << text;
  }
  // Reads the default profile from a config file with that content.
  Result<Profile> ReadConfig(const std::string& text) const {
    WriteFile(".aws/config", text);
    return ReadProfile("");
  }

  std::string home = ::testing::TempDir() + "holdfast-aws-XXXXXX";
  std::map<std::string, std::optional<std::string>> saved;
};
// NOLINTEND(concurrency-mt-unsafe)

TEST_F(AwsProfile, GetEnvReturnsTheFirstValueThatIsNotBlank) {
  SetEnv("AWS_REGION", "  ");
  SetEnv("AWS_DEFAULT_REGION", " eu-west-1\r\n");
  EXPECT_EQ(GetEnv({"AWS_REGION", "AWS_DEFAULT_REGION"}), "eu-west-1");
  EXPECT_EQ(GetEnv({"AWS_REGION"}), "");
}

TEST_F(AwsProfile, OnlyTheDefaultProfileMayBeMissing) {
  const Profile profile = ReadProfile("").value();
  EXPECT_EQ(profile.name, "default");
  EXPECT_EQ(profile.GetSetting("region"), "");
  const Result<Profile> named = ReadProfile("shop");
  ASSERT_FALSE(named.ok());
  EXPECT_EQ(named.error().field, "profile");
  EXPECT_NE(named.error().message.find("[profile shop] in " + home), std::string::npos);
}

TEST_F(AwsProfile, TheNameComesFromTheArgumentAndThenFromTheEnvironment) {
  WriteFile(".aws/config", "[profile a]\n[profile b]\n[profile c]\n");
  SetEnv("AWS_DEFAULT_PROFILE", "a");
  EXPECT_EQ(ReadProfile("").value().name, "a");
  SetEnv("AWS_PROFILE", "b");
  EXPECT_EQ(ReadProfile("").value().name, "b");
  EXPECT_EQ(ReadProfile("c").value().name, "c");
}

TEST_F(AwsProfile, TheCredentialsFileTakesPrecedenceOverTheConfigFile) {
  WriteFile(".aws/credentials", "[shop]\nregion = first\n");
  WriteFile(".aws/config", "[profile shop]\nregion = second\nca_bundle = ca.pem\n");
  const Profile profile = ReadProfile("shop").value();
  EXPECT_EQ(profile.GetSetting("region"), "first");
  EXPECT_EQ(profile.GetSetting("ca_bundle"), "ca.pem");
}

TEST_F(AwsProfile, VariablesCanNameOtherFiles) {
  WriteFile("keys", "[default]\na = 1\n");
  WriteFile("settings", "[default]\nb = 2\n");
  SetEnv("AWS_SHARED_CREDENTIALS_FILE", "~/keys");
  SetEnv("AWS_CONFIG_FILE", home + "/settings");
  const Profile profile = ReadProfile("").value();
  EXPECT_EQ(profile.credentials_section, (Profile::Section{{"a", "1"}}));
  EXPECT_EQ(profile.config_section, (Profile::Section{{"b", "2"}}));
}

TEST_F(AwsProfile, HeadingsAreNormalized) {
  WriteFile(".aws/config",
            "[ profile  \"my shop\" ]\nregion = a\n[profile 'b c']\nregion = b\n[d]\n");
  EXPECT_EQ(ReadProfile("my shop").value().GetSetting("region"), "a");
  EXPECT_EQ(ReadProfile("b c").value().GetSetting("region"), "b");
  EXPECT_FALSE(ReadProfile("d").ok()) << "a heading in the config file needs the word `profile`";
}

TEST_F(AwsProfile, AllFormsOfTheFileGiveTheSameSettings) {
  for (const char* text :
       {"[default]\nregion = x\n", "[default]\r\nregion=x\r\n", "[default]\rregion = x\r",
        "\xef\xbb\xbf[default]\nREGION: x", "# one\n[default]\n; two\n\n  region = x\n",
        "[default]\nregion = y\n[profile default]\nregion = x\n"}) {
    EXPECT_EQ(ReadConfig(text).value().config_section, (Profile::Section{{"region", "x"}})) << text;
  }
}

TEST_F(AwsProfile, NestedSettingsAreSkipped) {
  const Profile profile =
      ReadConfig("[default]\ns3 =\n  endpoint_url = http://localhost:1\nregion = x\n").value();
  EXPECT_EQ(profile.GetSetting("endpoint_url"), "");
  EXPECT_EQ(profile.GetSetting("region"), "x");
}

TEST_F(AwsProfile, ASyntaxErrorNamesTheLineWithoutQuotingIt) {
  for (const char* text : {"[default]\nhunter2\n", "\nsecret = hunter2\n"}) {
    const Result<Profile> profile = ReadConfig(text);
    ASSERT_FALSE(profile.ok()) << text;
    EXPECT_NE(profile.error().message.find("/.aws/config:2:"), std::string::npos);
    EXPECT_EQ(profile.error().message.find("hunter2"), std::string::npos);
  }
}

TEST_F(AwsProfile, Utf16IsRefused) {
  const Result<Profile> profile = ReadConfig(std::string("[\0a\0]\0", 6));
  ASSERT_FALSE(profile.ok());
  EXPECT_EQ(profile.error().limit, "UTF-8");
}

TEST_F(AwsProfile, ABotoFileCountsOnlyIfItHasKeys) {
  WriteFile("boto", "[Boto]\ndebug = 0\n");
  EXPECT_EQ(FindBotoConfigWithKeys(), "");
  WriteFile("boto", "[Credentials]\naws_access_key_id = made-up\n");
  EXPECT_EQ(FindBotoConfigWithKeys(), home + "/boto");
}

TEST_F(AwsProfile, TheRegionComesFromTheArgumentTheEnvironmentOrTheProfile) {
  const Profile profile{"p", {}, {{"region", "a"}}};
  EXPECT_EQ(FindDynamoDb(profile, "", "").value().region, "a");
  SetEnv("AWS_DEFAULT_REGION", "b");
  EXPECT_EQ(FindDynamoDb(profile, "", "").value().region, "b");
  SetEnv("AWS_REGION", "c");
  EXPECT_EQ(FindDynamoDb(profile, "", "").value().region, "c");
  EXPECT_EQ(FindDynamoDb(profile, "D", "").value().region, "d");
}

TEST_F(AwsProfile, AMissingOrMalformedRegionIsRefused) {
  for (const std::string& region :
       {std::string(), std::string("a.example/"), std::string(64, 'a')}) {
    const Result<Location> location = FindDynamoDb({}, region, "");
    ASSERT_FALSE(location.ok()) << region;
    EXPECT_EQ(location.error().field, "region");
  }
}

TEST_F(AwsProfile, TheDefaultEndpointDependsOnTheRegion) {
  EXPECT_EQ(FindDynamoDb({}, "eu-west-1", "").value().endpoint,
            "https://dynamodb.eu-west-1.amazonaws.com");
  EXPECT_EQ(FindDynamoDb({}, "cn-north-1", "").value().endpoint,
            "https://dynamodb.cn-north-1.amazonaws.com.cn");
}

TEST_F(AwsProfile, TheEndpointComesFromTheArgumentTheEnvironmentOrTheProfile) {
  const Profile profile{"p", {}, {{"endpoint_url", "http://localhost:1"}}};
  EXPECT_EQ(FindDynamoDb(profile, "r", "").value().endpoint, "http://localhost:1");
  SetEnv("AWS_ENDPOINT_URL", "http://localhost:2");
  EXPECT_EQ(FindDynamoDb(profile, "r", "").value().endpoint, "http://localhost:2");
  SetEnv("AWS_ENDPOINT_URL_DYNAMODB", "http://localhost:3");
  EXPECT_EQ(FindDynamoDb(profile, "r", "").value().endpoint, "http://localhost:3");
  EXPECT_EQ(FindDynamoDb(profile, "r", "http://localhost:4").value().endpoint,
            "http://localhost:4");
  EXPECT_FALSE(FindDynamoDb(profile, "r", "localhost:4").ok());
}

TEST_F(AwsProfile, UnsupportedEndpointSettingsRequireAnExplicitEndpoint) {
  for (const char* setting : {"services", "use_fips_endpoint"}) {
    const Profile profile{"p", {}, {{setting, "True"}}};
    const Result<Location> location = FindDynamoDb(profile, "r", "");
    ASSERT_FALSE(location.ok()) << setting;
    EXPECT_EQ(location.error().field, "endpoint");
    EXPECT_TRUE(FindDynamoDb(profile, "r", "http://localhost:1").ok());
  }
}

TEST_F(AwsProfile, TheCaBundleComesFromTheEnvironmentOrTheProfile) {
  const Profile profile{"p", {}, {{"ca_bundle", "a.pem"}}};
  EXPECT_EQ(FindDynamoDb(profile, "r", "").value().ca_bundle, "a.pem");
  SetEnv("AWS_CA_BUNDLE", "b.pem");
  EXPECT_EQ(FindDynamoDb(profile, "r", "").value().ca_bundle, "b.pem");
}

}  // namespace
}  // namespace holdfast::aws
