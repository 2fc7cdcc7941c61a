// What tests of keyspaces share: a folder of their own, and numbered writes that tell whether all
// of them are there.
#pragma once

#include <map>
#include <string>
#include <vector>

#include "dynamodb/keyspace/keyspace.h"

namespace holdfast::keyspace {

constexpr std::size_t kSmallCache = std::size_t{8} << 20U;

class TestFolder {
 public:
  TestFolder();
  ~TestFolder();
  TestFolder(const TestFolder&) = delete;
  TestFolder& operator=(const TestFolder&) = delete;

  std::string operator/(const std::string& name) const { return path_ + "/" + name; }

 private:
  std::string path_;
};

std::map<std::string, std::string> All(const View& view);

// Write number `number`, the first is 1: gives some keys this value, and leaves a trace that stays
// for a hundred writes.
std::vector<Change> Numbered(int number);

// The last write that is there. Fails the test if it is there in part only, or if one is missing
// among those whose traces must be left.
int LastNumber(const Keyspace& keyspace);
int LastNumber(const View& view);

}  // namespace holdfast::keyspace
