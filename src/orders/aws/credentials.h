// The keys that requests to AWS are signed with: found as the AWS tools find them, and found again
// before they expire.
#pragma once

#include <chrono>
#include <condition_variable>
#include <mutex>
#include <optional>
#include <string>
#include <thread>

#include "holdfast/result.h"

namespace holdfast::aws {

struct Credentials {
  std::string key_id = {};
  std::string secret = {};
  std::string token = {};
  std::optional<std::chrono::system_clock::time_point> expires = {};
};

struct Search {
  std::string profile;  // if one is named, the environment's keys do not count
  // Of the container or the instance, and no others. Without it no metadata service is ever asked.
  bool instance = false;
};

// Blocks. kUnauthenticated says where it has looked.
Result<Credentials> FindCredentials(const Search& search, const std::stop_token& stop = {});

// Searches on a thread of its own, so that no request waits for that. Thread-safe.
class FreshCredentials {
 public:
  FreshCredentials(Search search, Credentials first);

  // kUnauthenticated: they have expired, and there are no others yet.
  Result<Credentials> Get() const;
  // They were refused: somebody may have put others in their place.
  void Doubt();

 private:
  void Run(const std::stop_token& stop);

  const Search search_;
  mutable std::mutex mutex_;
  std::condition_variable_any wake_;
  Credentials current_;
  bool doubted_ = false;
  std::jthread thread_;
};

}  // namespace holdfast::aws
