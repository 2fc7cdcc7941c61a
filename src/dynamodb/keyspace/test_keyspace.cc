// Implements the helpers of the keyspace tests.
#include "dynamodb/keyspace/test_keyspace.h"

#include <algorithm>
#include <cstdlib>
#include <filesystem>
#include <system_error>

#include <gtest/gtest.h>

namespace holdfast::keyspace {
namespace {

constexpr int kKeys = 10;
constexpr int kMarkers = 100;

std::string MarkerKey(int number) {
  return "trace" + std::to_string(number % kMarkers);
}

}  // namespace

TestFolder::TestFolder() : path_(::testing::TempDir() + "holdfast-keyspace-XXXXXX") {
  EXPECT_NE(mkdtemp(path_.data()), nullptr);
}

TestFolder::~TestFolder() {
  std::error_code ignored;
  std::filesystem::remove_all(path_, ignored);
}

std::map<std::string, std::string> ReadAll(const View& view) {
  std::map<std::string, std::string> all;
  const auto cursor = view.NewCursor();
  for (cursor->SeekAtLeast(""); cursor->valid(); cursor->Next()) {
    all.emplace(cursor->key(), cursor->value());
  }
  EXPECT_TRUE(cursor->status().ok());
  return all;
}

std::vector<Change> NumberedWrite(int number) {
  const std::string value = std::to_string(number);
  std::vector<Change> changes{{MarkerKey(number), value}};
  for (int key = 0; key < kKeys; ++key) {
    changes.push_back({"key" + std::to_string(key), value});
  }
  return changes;
}

int LastWriteNumber(const View& view) {
  const auto all = ReadAll(view);
  const auto first = all.find("key0");
  const int last = first == all.end() ? 0 : std::stoi(first->second);
  std::map<std::string, std::string> expected;
  for (int number = std::max(1, last - kMarkers + 1); number <= last; ++number) {
    for (const Change& change : NumberedWrite(number)) {
      expected[change.key] = *change.value;
    }
  }
  EXPECT_EQ(all, expected);
  return last;
}

int LastWriteNumber(const Keyspace& keyspace) {
  return LastWriteNumber(*keyspace.NewView());
}

}  // namespace holdfast::keyspace
