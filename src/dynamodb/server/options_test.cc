#include "dynamodb/server/options.h"

#include <optional>
#include <string>
#include <utility>
#include <vector>

#include <gmock/gmock.h>
#include <gtest/gtest.h>

namespace holdfast::dynamodb_server {
namespace {

using testing::HasSubstr;
using Words = std::vector<std::string>;

// Returns the options, or an error whose message is what the program printed instead of running.
Result<ProgramOptions> ReadOptions(const Words& words, int expected_exit_code = 64) {
  std::vector<const char*> argv = {"holdfast-dynamodb"};
  for (const std::string& word : words) {
    argv.push_back(word.c_str());
  }
  std::optional<ProgramOptions> read;
  testing::internal::CaptureStdout();
  testing::internal::CaptureStderr();
  const int code =
      RunWithOptions(static_cast<int>(argv.size()), argv.data(), [&](ProgramOptions options) {
        read = std::move(options);
        return expected_exit_code;
      });
  const std::string errors = testing::internal::GetCapturedStderr();
  const std::string output = testing::internal::GetCapturedStdout();
  EXPECT_EQ(code, expected_exit_code);
  if (!read.has_value()) {
    return InvalidArgument("", "", output + errors);
  }
  return std::move(*read);
}

TEST(Options, DefaultsSuitTheirUse) {
  const auto memory = ReadOptions({"--memory"});
  ASSERT_TRUE(memory.ok());
  EXPECT_EQ(memory->listen, "127.0.0.1:0");
  EXPECT_TRUE(memory->may_reset);
  const auto disk = ReadOptions({"--data-dir", "data"});
  ASSERT_TRUE(disk.ok());
  EXPECT_EQ(disk->listen, "127.0.0.1:8000");
  EXPECT_FALSE(disk->may_reset);
  EXPECT_EQ(disk->cache_bytes, std::size_t{256} << 20U);
}

TEST(Options, AllAreRead) {
  const auto options =
      ReadOptions({"--data-dir=d", "--listen", "0.0.0.0:80", "--cache", "1GiB", "--log", "requests",
                   "--fault", "throttle nth=2", "--fault", "drop", "--ignore-streams",
                   "--access-key", "a:b", "--access-key", "c:d", "--allow-reset"});
  ASSERT_TRUE(options.ok()) << options.error().message;
  EXPECT_EQ(options->data_directory, "d");
  EXPECT_EQ(options->cache_bytes, std::size_t{1} << 30U);
  EXPECT_TRUE(options->log_requests && options->ignore_streams && options->may_reset);
  EXPECT_EQ(options->faults.rules().size(), 2U);
  ASSERT_EQ(options->keys.size(), 2U);
  EXPECT_EQ(options->keys[1].secret, "d");
}

TEST(Options, HelpAndVersionAreText) {
  EXPECT_THAT(ReadOptions({"--help"}, 0).error().message, HasSubstr("--data-dir PATH"));
  EXPECT_THAT(ReadOptions({"--version"}, 0).error().message, HasSubstr("holdfast-dynamodb "));
}

TEST(Options, MistakesAreExplained) {
  const std::vector<std::pair<Words, std::string>> mistakes = {
      {{}, "--data-dir DIR, or --memory"},
      {{"--memory", "--data-dir", "d"}, "use one of them"},
      {{"--memry"}, "did you mean --memory?"},
      {{"--memory", "--port=80"}, "unknown option --port"},
      {{"--memory", "--data"}, "did you mean --data-dir?"},
      {{"--memory", "--log", "all"}, "only --log requests"},
      {{"--memory", "--cache", "lots"}, "such as 256MiB"},
      {{"--memory", "--fault", "conflct"}, "did you mean conflict?"},
      {{"--memory", "--access-key", "x"}, "ID:SECRET"},
      {{"--memory", "--access-keys", "/nowhere/keys"}, "/nowhere/keys"},
      {{"--memory", "--listen", "0.0.0.0:8000"}, "--insecure"},
  };
  for (const auto& [words, message] : mistakes) {
    const auto options = ReadOptions(words);
    ASSERT_FALSE(options.ok()) << message;
    EXPECT_THAT(options.error().message, HasSubstr(message));
  }
  EXPECT_TRUE(ReadOptions({"--memory", "--listen", "0.0.0.0:8000", "--insecure"}).ok());
}

}  // namespace
}  // namespace holdfast::dynamodb_server
