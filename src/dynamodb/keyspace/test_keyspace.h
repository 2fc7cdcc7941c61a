// Helpers for keyspace tests: a temporary folder, and numbered writes that reveal a lost or partial
// write.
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

std::map<std::string, std::string> ReadAll(const View& view);

// Returns write `number`, counted from 1. It sets several keys to that number, and a marker key
// that is overwritten a hundred writes later.
std::vector<Change> NumberedWrite(int number);

// Returns the number of the last write that is present. Fails the test if that write is partial, or
// if the marker of one of the last hundred writes is missing.
int LastWriteNumber(const Keyspace& keyspace);
int LastWriteNumber(const View& view);

}  // namespace holdfast::keyspace
