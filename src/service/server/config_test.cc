#include "service/server/config.h"

#include <algorithm>
#include <filesystem>
#include <fstream>

#include <gtest/gtest.h>

#include "service/core/limits.h"

namespace holdfast::server {
namespace {

class ConfigTest : public testing::Test {
 protected:
  ~ConfigTest() override { std::filesystem::remove(path_); }

  Result<Config> Load(const std::string& text, const std::vector<std::string>& overrides = {}) {
    std::ofstream(path_) << text;
    return LoadConfig(path_, overrides);
  }
  Error Refused(const std::string& text) {
    const auto config = Load(text);
    EXPECT_FALSE(config.ok()) << text;
    return config.ok() ? Error{} : config.error();
  }

  const std::string path_ = testing::TempDir() + "config." +
                            testing::UnitTest::GetInstance()->current_test_info()->name() + ".toml";
};

TEST_F(ConfigTest, DefaultsNeedNoFile) {
  const auto config = LoadConfig("", {});
  ASSERT_TRUE(config.ok());
  EXPECT_EQ(*config, Config());
}

TEST_F(ConfigTest, ReadsEveryKindOfValue) {
  const auto config = Load(R"(
data_dir = "data"
insecure = true
listen = "0.0.0.0:0"
tick = "50ms"
segment_bytes = "1MiB"
queue_max = 1000
[keepalive]
time = "1m"
[[identity]]
name = "ops"
role = "admin"
token_sha256 = "aa"
namespaces = ["a", "b"]
[[identity]]
name = "reader"
token_file = "t"
)");
  ASSERT_TRUE(config.ok()) << config.error().message;
  EXPECT_EQ(config->data_dir, "data");
  EXPECT_TRUE(config->insecure);
  EXPECT_EQ(config->tick, Millis(50));
  EXPECT_EQ(config->segment_bytes, 1U << 20U);
  EXPECT_EQ(config->queue_max, 1000U);
  EXPECT_EQ(config->keepalive_time, Seconds(60));
  ASSERT_EQ(config->identities.size(), 2U);
  EXPECT_EQ(config->identities[0],
            (api::Identity{"ops", api::Role::kAdmin, {"aa"}, {}, {"a", "b"}, {}}));
  EXPECT_EQ(config->identities[1], (api::Identity{"reader", api::Role::kUser, {}, {"t"}, {}, {}}));
}

TEST_F(ConfigTest, TheInitialLevelThatEarlierReleasesWroteIsAccepted) {
  EXPECT_TRUE(Load("initial_feature_level = 3").ok());
  EXPECT_TRUE(Load("initial_feature_level = 'latest'").ok());
  EXPECT_TRUE(ReadConfig("", {"initial-feature-level=latest"}).ok());
}

TEST_F(ConfigTest, FlagsOverrideTheFile) {
  const auto config = Load("tick = \"50ms\"\nqueue_max = 1000",
                           {"tick=100ms", "keepalive.timeout=3s", "data_dir=a=b"});
  ASSERT_TRUE(config.ok());
  EXPECT_EQ(config->tick, Millis(100));
  EXPECT_EQ(config->queue_max, 1000U);
  EXPECT_EQ(config->keepalive_timeout, Seconds(3));
  EXPECT_EQ(config->data_dir, "a=b");
}

TEST_F(ConfigTest, UnknownKeysNameTheNearest) {
  const Error error = Refused("segment_byte = 1");
  EXPECT_EQ(error.code, ErrorCode::kInvalidArgument);
  EXPECT_EQ(error.field, "segment_byte");
  EXPECT_NE(error.message.find("did you mean segment_bytes?"), std::string::npos) << error.message;
  EXPECT_NE(Refused("[keepalive]\ntimout = \"1s\"").message.find("did you mean keepalive.timeout?"),
            std::string::npos);
  EXPECT_NE(Refused("[[identity]]\ntoken = \"x\"").message.find("token_file"), std::string::npos);
  const auto flag = LoadConfig("", {"lisen=x"});
  ASSERT_FALSE(flag.ok());
  EXPECT_NE(flag.error().message.find("did you mean listen?"), std::string::npos);
  EXPECT_FALSE(LoadConfig("", {"listen"}).ok());
}

TEST_F(ConfigTest, RangesAreCheckedWithFieldAndLimit) {
  struct Case {
    const char* text;
    const char* field;
    const char* limit;
  };
  for (const Case& bad :
       {Case{"tick = \"1ms\"", "tick", "10ms .. 500ms"},
        Case{"tick = \"1s\"", "tick", "10ms .. 500ms"},
        Case{"tick = 200", "tick", "10ms .. 500ms"},
        Case{"tick = \"-1s\"", "tick", "10ms .. 500ms"},
        Case{"segment_bytes = \"1KiB\"", "segment_bytes", "64KiB .. 1GiB"},
        Case{"segment_bytes = \"99999999999GiB\"", "segment_bytes", "64KiB .. 1GiB"},
        Case{"queue_max = 1", "queue_max", "64 .. 10000000"},
        Case{"queue_max = -5", "queue_max", "64 .. 10000000"},
        Case{"queue_max = \"1k\"", "queue_max", "64 .. 10000000"},
        Case{"insecure = 1", "insecure", "true or false"},
        Case{"tick = [1]", "tick", "a string, a number or a boolean"},
        Case{"log_level = \"loud\"", "log_level", "debug, info, warning or error"},
        Case{"listen = \"host\"", "listen", "HOST:PORT"},
        Case{"listen = \"host:65536\"", "listen", "HOST:PORT"},
        Case{"listen = \":1\"", "listen", "HOST:PORT"},
        Case{"http_listen = \"host\"", "http_listen", "HOST:PORT"},
        Case{"http_listen = \"10.0.0.1:80\"", "http_listen",
             "a loopback address, or tls.cert and tls.key, or insecure"},
        Case{"[http]\nbody_bytes = \"1GiB\"", "http.body_bytes", "1KiB .. 4MiB"},
        Case{"[[identity]]\nrole = \"root\"", "identity.role", "admin, user or reader"},
        Case{"[[identity]]\nnamespaces = \"a\"", "identity.namespaces", "a list of names"},
        Case{"identity = 1", "identity", "tables [[identity]]"}}) {
    const Error error = Refused(bad.text);
    EXPECT_EQ(error.code, ErrorCode::kInvalidArgument) << bad.text;
    EXPECT_EQ(error.field, bad.field) << bad.text;
    EXPECT_EQ(error.limit, bad.limit) << bad.text;
  }
}

TEST_F(ConfigTest, SyntaxErrorsNameTheLine) {
  EXPECT_NE(Refused("tick = \"50ms\"\nlisten = ").message.find(path_ + ":2"), std::string::npos);
  const auto missing = LoadConfig(path_ + ".not-there", {});
  ASSERT_FALSE(missing.ok());
  EXPECT_EQ(missing.error().code, ErrorCode::kIo);
}

TEST_F(ConfigTest, AReachableListenerNeedsTlsAndNames) {
  EXPECT_EQ(Refused("listen = \"0.0.0.0:1\"").field, "listen");
  EXPECT_TRUE(Load("listen = \"0.0.0.0:1\"\ninsecure = true").ok());
  const std::string tls = "listen = \"0.0.0.0:1\"\n[tls]\ncert = \"c\"\nkey = \"k\"\n";
  EXPECT_NE(Refused(tls).message.find("identities"), std::string::npos);
  EXPECT_TRUE(Load(tls + "client_ca = \"ca\"").ok());
  EXPECT_TRUE(Load(tls + "[[identity]]\nname = \"a\"").ok());
  EXPECT_EQ(Refused("[tls]\ncert = \"c\"").field, "tls.key");
  EXPECT_EQ(Refused("[tls]\nclient_ca = \"c\"").field, "tls.client_ca");
}

TEST_F(ConfigTest, ThePrintedConfigurationLoadsBack) {
  Config config;
  EXPECT_EQ(*Load(PrintConfig(config)), config);
  config.data_dir = "with \"quotes\" and \\ and \n";
  config.tls_cert = "c";
  config.tls_key = "k";
  config.tick = Millis(10);
  config.batch_bytes = 65'537;
  config.audit_renewals = true;
  config.max_calls = 7;
  config.identities = {
      {"ops", api::Role::kAdmin, {"aa", "bb"}, {}, {}, {}},
      {"reader", api::Role::kReader, {}, {"t"}, {"a", "b"}, {{"orders/", true}, {"s", false}}}};
  const auto loaded = Load(PrintConfig(config));
  ASSERT_TRUE(loaded.ok()) << loaded.error().message;
  EXPECT_EQ(*loaded, config);
}

TEST_F(ConfigTest, AMachineWithItsOwnEtcdDerivesItsAddressesAndPaths) {
  const std::string text = R"(
data_dir = "data"
cluster.nodes = "a.example,b=b.example:8000"
node = { name = "b", ca = "ca.pem", cert = "node.pem", key = "/keys/node.key" }
)";
  const auto config = Load(text);
  ASSERT_TRUE(config.ok()) << config.error().message;
  EXPECT_EQ(config->data_dir, std::filesystem::absolute(path_).replace_filename("data"));
  EXPECT_EQ(config->etcd_key, "/keys/node.key");
  EXPECT_EQ(config->etcd_endpoints, "a.example:7432,b.example:8012");
  EXPECT_EQ(config->node_address, "b.example:8010");
  const auto printed = Load(PrintConfig(*config));
  ASSERT_TRUE(printed.ok()) << printed.error().message;
  EXPECT_EQ(*printed, *config);

  EXPECT_EQ(Refused(text + "etcd.endpoints = \"e:2379\"").field, "cluster.nodes");
  EXPECT_EQ(Refused("cluster.follow_nodes = true").field, "cluster.nodes");
  EXPECT_EQ(Refused("cluster.nodes = \"a\"\nnode.name = \"c\"").field, "node.name");
  EXPECT_EQ(Refused("cluster.nodes = \"a\"\nnode.name = \"a\"").field, "node.cert");
}

TEST_F(ConfigTest, EveryPrintedOptionHasAMeaning) {
  const std::string text = PrintConfig(Config());
  std::string before;
  int options = 0;
  std::size_t start = 0;
  while (start < text.size()) {
    const std::size_t end = text.find('\n', start);
    const std::string line = text.substr(start, end - start);
    start = end + 1;
    if (line.find(" = ") != std::string::npos && line[0] != '#') {
      ++options;
      EXPECT_EQ(before.rfind("# ", 0), 0U) << line;
    }
    before = line;
  }
  EXPECT_GT(options, 15);
  EXPECT_LT(options, 100);
}

}  // namespace
}  // namespace holdfast::server
