#include "dynamodb/keyspace/test_keyspace.h"

#include <algorithm>
#include <cstdlib>
#include <filesystem>
#include <system_error>

#include <gtest/gtest.h>

namespace holdfast::keyspace {
namespace {

constexpr int kKeys = 10;
constexpr int kTraces = 100;

std::string TraceOf(int number) {
  return "trace" + std::to_string(number % kTraces);
}

}  // namespace

TestFolder::TestFolder() : path_(::testing::TempDir() + "holdfast-keyspace-XXXXXX") {
  EXPECT_NE(mkdtemp(path_.data()), nullptr);
}

TestFolder::~TestFolder() {
  std::error_code ignored;
  std::filesystem::remove_all(path_, ignored);
}

std::map<std::string, std::string> All(const View& view) {
  std::map<std::string, std::string> all;
  const auto cursor = view.NewCursor();
  for (cursor->SeekAtLeast(""); cursor->valid(); cursor->Next()) {
    all.emplace(cursor->key(), cursor->value());
  }
  EXPECT_TRUE(cursor->status().ok());
  return all;
}

std::vector<Change> Numbered(int number) {
  const std::string value = std::to_string(number);
  std::vector<Change> changes{{TraceOf(number), value}};
  for (int key = 0; key < kKeys; ++key) {
    changes.push_back({"key" + std::to_string(key), value});
  }
  return changes;
}

int LastNumber(const View& view) {
  const auto all = All(view);
  const auto first = all.find("key0");
  const int last = first == all.end() ? 0 : std::stoi(first->second);
  std::map<std::string, std::string> expected;
  for (int number = std::max(1, last - kTraces + 1); number <= last; ++number) {
    for (const Change& change : Numbered(number)) {
      expected[change.key] = *change.value;
    }
  }
  EXPECT_EQ(all, expected);
  return last;
}

int LastNumber(const Keyspace& keyspace) {
  return LastNumber(*keyspace.Look());
}

}  // namespace holdfast::keyspace
