// Finds the credentials that sign requests to AWS, in the same places as the AWS tools, and
// refreshes them before they expire.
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

// Where to look for credentials.
struct SearchOptions {
  // If a profile is named, keys in the environment are ignored.
  std::string profile;
  // If true, only the credentials of the container or the EC2 instance are used. If false, no
  // metadata service is ever contacted.
  bool instance = false;
};

// Searches for credentials, and blocks meanwhile. A kUnauthenticated error says where it has
// looked.
Result<Credentials> FindCredentials(const SearchOptions& search, const std::stop_token& stop = {});

// Keeps credentials current. It refreshes them on its own thread, so that no request waits for a
// search. The class is thread-safe.
class CredentialsProvider {
 public:
  CredentialsProvider(SearchOptions search, Credentials first);

  // Returns the current credentials, or kUnauthenticated if they have expired and no new ones were
  // found yet.
  Result<Credentials> Get() const;
  // Triggers an early refresh. Call it when AWS rejects the credentials, because they may have been
  // replaced.
  void RequestRefresh();

 private:
  void Run(const std::stop_token& stop);

  const SearchOptions search_;
  mutable std::mutex mutex_;
  std::condition_variable_any wake_;
  Credentials current_;
  bool refresh_requested_ = false;
  std::jthread thread_;
};

}  // namespace holdfast::aws
