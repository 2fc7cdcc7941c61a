#include "common/settings/settings_table.h"

#include <gtest/gtest.h>

namespace holdfast::settings {
namespace {

class SettingsTableTest : public testing::Test {
 protected:
  SettingsTableTest() {
    table_.Boolean("insecure", insecure_, "Lets everybody in.")
        .Time("retry_timeout", timeout_, Millis(1), Seconds(60), "How long to retry.")
        .Choice("store", store_, {"embedded", "dynamodb"}, "Where orders are.")
        .Count("http.max_connections", connections_, 1, 10, "Open at once.")
        .Bytes("http.body_bytes", bytes_, 1024, 4096, "The longest body.")
        .Text("tls.cert", cert_, "A PEM file.");
  }

  bool insecure_ = false;
  Duration timeout_ = Seconds(8);
  std::string store_ = "embedded";
  std::uint64_t connections_ = 5;
  std::uint64_t bytes_ = 2048;
  std::string cert_;
  SettingsTable table_;
};

TEST_F(SettingsTableTest, KeysMatchAsTheyAreWrittenInFilesAndFlags) {
  EXPECT_TRUE(table_.Set("http-max-connections", "10").ok());
  EXPECT_TRUE(table_.Set("TLS_CERT", "a.pem").ok());
  EXPECT_TRUE(table_.Set("retry-timeout", "1m").ok());
  EXPECT_TRUE(table_.Set("store", "DynamoDB").ok());
  EXPECT_EQ(connections_, 10U);
  EXPECT_EQ(cert_, "a.pem");
  EXPECT_EQ(timeout_, Seconds(60));
  EXPECT_EQ(store_, "dynamodb");
}

TEST_F(SettingsTableTest, ABadValueNamesTheRangeAndChangesNothing) {
  const std::string before = table_.ToToml();
  const Error error = table_.Set("retry_timeout", "8").error();
  EXPECT_EQ(error.field, "retry_timeout");
  EXPECT_EQ(error.limit, "1ms .. 1m");
  EXPECT_EQ(error.message,
            "option retry_timeout is \"8\", but must be 1ms .. 1m, including the unit");
  EXPECT_EQ(table_.Set("http.max_connections", "11").error().limit, "1 .. 10");
  EXPECT_EQ(table_.Set("http.body_bytes", "5KiB").error().limit, "1KiB .. 4KiB");
  EXPECT_EQ(table_.Set("insecure", "yes").error().limit, "true or false");
  EXPECT_EQ(table_.Set("store", "disk").error().limit, "embedded or dynamodb");
  EXPECT_EQ(table_.ToToml(), before);
}

TEST_F(SettingsTableTest, AnUnknownKeyGetsASuggestion) {
  EXPECT_EQ(table_.Set("tls.crt", "a").error().message,
            "there is no option tls.crt; did you mean tls.cert?");
  EXPECT_EQ(table_.Set("", "a").error().message, "there is no option ");
}

TEST_F(SettingsTableTest, ACustomParserMayGiveItsOwnMessage) {
  const auto parse = [](const std::string& text) {
    return text.empty() ? OutOfRange() : InvalidArgument("faults", "a rule", "no such fault");
  };
  table_.Custom("faults", "KIND=PERCENT", parse, "For tests.");
  EXPECT_EQ(table_.Set("faults", "").error().limit, "KIND=PERCENT");
  EXPECT_EQ(table_.Set("faults", "x").error().message, "no such fault");
}

TEST_F(SettingsTableTest, PrintsToml) {
  cert_ = "a \"b\"\n";
  EXPECT_EQ(table_.ToToml(), R"(# Lets everybody in.
# Allowed values: true or false.
insecure = false
# How long to retry.
# Allowed values: 1ms .. 1m.
retry_timeout = "8s"
# Where orders are.
# Allowed values: embedded or dynamodb.
store = "embedded"

[http]
# Open at once.
# Allowed values: 1 .. 10.
max_connections = 5
# The longest body.
# Allowed values: 1KiB .. 4KiB.
body_bytes = "2KiB"

[tls]
# A PEM file.
cert = "a \"b\"\u000a"
)");
}

TEST(SettingsTable, WrapsALongHelpTextBetweenWords) {
  const std::string word(48, 'a');
  const std::string help = word + " " + word + "b c";
  std::string value;
  EXPECT_EQ(SettingsTable().Text("key", value, help.c_str()).ToToml(),
            "# " + word + " " + word + "b\n# c\nkey = \"\"\n");
}

TEST(SettingsTable, AListKeepsEachValueOnceUntilAnEmptyOneClearsIt) {
  std::vector<std::string> values;
  SettingsTable table;
  table.Texts("events", values, "Where events go");
  for (const char* text : {"from the file", "", "a,b", "c", "a,b"}) {
    ASSERT_TRUE(table.Set("events", text).ok());
  }
  EXPECT_EQ(values, (std::vector<std::string>{"a,b", "c"}));
}

}  // namespace
}  // namespace holdfast::settings
